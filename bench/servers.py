"""Starts and stops the servers. It ends only processes that it has started."""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import contextmanager
from pathlib import Path

START_SECONDS_MAX = 60
STOP_SECONDS_MAX = 20
# As long as the keys that the server makes.
API_KEY = "steadfast_" + ("benchmark" * 5)[:43]

# Both modes call fsync at each commit. The dev server ships with journal_mode=delete and
# synchronous=FULL, which needs four fsyncs per commit (strace shows them). WAL needs one; Steadfast
# uses WAL.
DURABILITY = {
    "wal": "WAL, synchronous=FULL",
    "shipped": "as shipped: journal_mode=delete, synchronous=FULL",
}


class Server:
    """A running server with a database of its own."""

    def __init__(
        self,
        command: list[str],
        data: Path,
        port: int,
        is_ready: Callable[[str], bool],
        keeps_data: bool = False,
    ):
        self.target = f"127.0.0.1:{port}"
        data.mkdir(parents=True, exist_ok=True)
        self._data = data
        self._keeps_data = keeps_data
        self._log = open(data / "server.log", "wb")
        self._process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=self._log, stderr=subprocess.STDOUT
        )
        self.pid = self._process.pid
        try:
            self._await_ready(is_ready)
        except BaseException:
            self.stop()
            raise

    def _await_ready(self, is_ready: Callable[[str], bool]) -> None:
        deadline = time.monotonic() + START_SECONDS_MAX
        while time.monotonic() < deadline:
            if self._process.poll() is not None:
                break
            if is_ready(self.target):
                return
            time.sleep(0.2)
        log = (self._data / "server.log").read_text(errors="replace")[-2000:]
        raise RuntimeError(f"the server did not start; the end of its log:\n{log}")

    def cpu_ns(self) -> int:
        """The CPU of the process, with that of threads that have ended. `/proc/PID/stat` would only count in steps of 10 ms."""
        # The clock that clock_getcpuclockid(3) gives on Linux. Python lacks this function.
        return time.clock_gettime_ns(~self.pid << 3 | 2)

    def stop(self) -> None:
        self._process.send_signal(signal.SIGTERM)
        try:
            self._process.wait(STOP_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            print(f"the server has not stopped within {STOP_SECONDS_MAX} s, and is killed", file=sys.stderr)
            self._process.kill()
            self._process.wait()
        self._log.close()
        if not self._keeps_data:
            shutil.rmtree(self._data)

    def __enter__(self) -> "Server":
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


def cpu_ms(pid: int) -> float:
    """The CPU that a process and all of its children have used."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    except OSError:
        # It has just ended, so its parent has its time.
        return 0
    return sum(map(int, fields[11:15])) * 1000 / os.sysconf("SC_CLK_TCK") + sum(cpu_ms(int(child)) for child in children)


def completes_workflows(loadgen: list[str], target: str) -> bool:
    """Whether the server completes a workflow. Only then is it ready, whichever server it is."""
    probe = [*loadgen, "--target", target, "--scenario", "zero", "--workflows", "1"]
    probe += ["--warmup", "0", "--concurrency", "1", "--result-timeout", "10"]
    return subprocess.run(probe, capture_output=True, check=False).returncode == 0


def reference_command(binary: Path, data: Path, port: int, durability: str) -> list[str]:
    command = [str(binary), "server", "start-dev", "--headless", "--ip", "127.0.0.1"]
    command += ["--port", str(port), "--http-port", str(port + 1)]
    command += ["--metrics-port", str(port + 2), "--db-filename", str(data / "reference.db")]
    # By default it logs every warning. This is work that Steadfast does not do.
    command += ["--log-level", "error"]
    # By default it refuses eager activities. Only the eager cases ask for them.
    command += ["--dynamic-config-value", "system.enableActivityEagerExecution=true"]
    if durability == "wal":
        command += ["--sqlite-pragma", "journal_mode=wal", "--sqlite-pragma", "synchronous=2"]
    return command


def our_command(binary: Path, data: Path, port: int, ui_port: int | None = None, url: str | None = None) -> list[str]:
    """With a `url`, the data is in PostgreSQL."""
    command = [str(binary), "dev", "--port", str(port), "--http-port", str(port + 1)]
    command += ["--dynamic-config-value", "system.enableActivityEagerExecution=true"]
    command += ["--ui-port", str(ui_port)] if ui_port else ["--headless"]
    return [*command, "--store", url] if url else [*command, "--db-filename", str(data / "ours.db")]


def use_test_packages(repository: Path) -> None:
    """Runs this program in the environment of the test suites, which has the messages of the API and a client."""
    shared, environment = repository / "tests" / "shared", repository / "target" / "venv"
    if Path(sys.prefix) != environment:
        subprocess.run([repository / "tests/prepare", "python"], check=True)
        python = environment / "bin" / "python"
        os.execv(python, [str(python), *sys.argv])
    sys.path.append(str(shared))


def find_reference(repository: Path) -> Path:
    """The reference's binary, which is that of the test suites."""
    path = os.pathsep.join([str(repository / "target/programs/bin"), os.environ["PATH"]])
    found = shutil.which(os.environ.get("TEMPORAL", "temporal"), path=path)
    if not found:
        sys.exit("the program temporal is missing: cargo xtask setup reference")
    return Path(found)


def reference_version(binary: Path) -> str:
    """The version of the server, which is not that of the `temporal` program."""
    asked = subprocess.run([binary, "--version"], capture_output=True, text=True, check=True)
    return re.search(r"Server ([\d.]+)", asked.stdout)[1]


def build(repository: Path, packages: list[str]) -> Path:
    """Builds release binaries; returns their folder."""
    command = ["cargo", "build", "--release"]
    for package in packages:
        command += ["-p", package]
    subprocess.run(command, cwd=repository, check=True)
    target = os.environ.get("CARGO_TARGET_DIR", "target")
    return repository / target / "release"


def programs(repository: Path, options: argparse.Namespace, packages: list[str]) -> Path:
    """The folder with the binaries of these packages. They are built unless `--programs` or `--no-build` is given."""
    if not (options.programs or options.no_build):
        return build(repository, packages)
    folder = (options.programs or repository / "target" / "release").resolve()
    if missing := [package for package in packages if not (folder / package).is_file()]:
        sys.exit(f"{folder} lacks {', '.join(missing)}: cargo build --release -p {' -p '.join(missing)}")
    return folder


def sql(url: str, statement: str) -> str:
    return subprocess.run(["psql", url, "-Atc", statement], capture_output=True, text=True, check=True).stdout.strip()


@contextmanager
def postgres(binaries: Path):
    """A new database that syncs each commit. Yields its URL."""
    command = [binaries / "steadfast-test-postgres"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        url = process.stdout.readline().strip()
        sql(url, "ALTER SYSTEM SET fsync = on")
        sql(url, "SELECT pg_reload_conf()")
        yield url


def restart_postgres(url: str, settings: dict[str, str]) -> None:
    """Applies settings that need a restart."""
    for name, value in settings.items():
        sql(url, f"ALTER SYSTEM SET {name} = '{value}'")
    data = Path(sql(url, "SHOW data_directory"))
    control = Path(sql(url, "SELECT setting FROM pg_config WHERE name = 'BINDIR'")) / "pg_ctl"
    command = [control, "restart", "--silent", "--pgdata", data, "--log", data.parent / "log"]
    subprocess.run(command, user=data.stat().st_uid, group=data.stat().st_gid, cwd="/", stdin=subprocess.DEVNULL, check=True)


def postgres_pid(url: str) -> int:
    """The parent of all processes of this database."""
    return int(sql(url, "SELECT pg_read_file('postmaster.pid')").split()[0])
