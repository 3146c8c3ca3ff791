"""Projects that `steadfast init` has written, and scripts that run as in a user's terminal."""

import os
import signal
import subprocess
import tempfile
import time
from pathlib import Path

from own_server import binary, free_port

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = {"typescript": "node_modules", "python": ".venv"}
KINDS = ["workflow", "job", "function"]
TUTORIALS = [(language, kind) for language in PACKAGES for kind in KINDS]
TEMPLATES = [*TUTORIALS, ("typescript", "steps"), ("python", "bullmq")]
RESULT = "Result: Greeted Ada"
PATIENCE = 240


def until(condition, what):
    deadline = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.05)
    return value


def environment(**variables):
    """This process's variables, without those that name a server, and without a `steadfast` on the PATH."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("STEADFAST_", "TEMPORAL_", "INNGEST_"))}
    kept.pop("PYTHONPATH", None)
    kept.pop("PYTHONDONTWRITEBYTECODE", None)
    folders = [folder for folder in kept["PATH"].split(os.pathsep) if not Path(folder, "steadfast").exists()]
    return kept | {"PATH": os.pathsep.join(folders)} | variables


def init(*arguments, cwd=None):
    return subprocess.run([binary(), "init", *arguments], cwd=cwd, capture_output=True, text=True, check=False)


class Script:
    """A command in a session of its own, by which the test finds all processes that it has started."""

    def __init__(self, command, variables, cwd="/"):
        self.log = tempfile.NamedTemporaryFile()  # noqa: SIM115 (it lives as long as this object)
        self.process = subprocess.Popen(
            command,
            cwd=cwd,
            env=environment(**variables),
            stdin=subprocess.DEVNULL,
            stdout=self.log,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            # A shell cannot trap a signal that was ignored when it started, as it is in a background job.
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for pid in self.processes():
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        self.process.wait()

    @property
    def output(self):
        return Path(self.log.name).read_text()

    def processes(self):
        listed = subprocess.check_output(["ps", "-A", "-o", "pid=,stat="], text=True).splitlines()
        return [int(pid) for pid, state in map(str.split, listed) if state[0] != "Z" and self._owns(int(pid))]

    def _owns(self, pid):
        try:
            return os.getsid(pid) == self.process.pid
        except OSError:
            return False

    def prints(self, text):
        until(lambda: self.process.poll() is not None or text in self.output, text)
        assert text in self.output, self.output

    def ends(self, code):
        """Returns the output, after it has checked the exit code and that no process is left."""
        assert self.process.wait(PATIENCE) == code, self.output
        until(lambda: not self.processes(), "the end of all processes")
        return self.output

    def interrupt(self):
        """Presses Ctrl-C."""
        os.killpg(self.process.pid, signal.SIGINT)
        return self.ends(130)


class Project:
    """A project with free ports for its server."""

    def __init__(self, folder, language, kind):
        self.folder, self.language, self.kind = folder, language, kind
        self.url = f"http://127.0.0.1:{free_port()}"
        self.variables = {"TEMPORAL_ADDRESS": f"127.0.0.1:{free_port()}", "STEADFAST_URL": self.url}

    @classmethod
    def create(cls, parent, language, kind):
        folder = parent / "my first project"
        written = init(folder, "--kind", kind, "--language", language)
        assert written.returncode == 0, written.stderr
        return cls(folder, language, kind)

    def with_packages(self):
        """Links the packages that `tests/prepare templates` has installed with the same script."""
        name = PACKAGES[self.language]
        (self.folder / name).symlink_to(ROOT / "target/start" / self.language / self.kind / name)
        return self

    def start(self, *arguments, **variables):
        return Script([self.folder / "run", *arguments], self.variables | variables)

    def run(self, *arguments, code=0, **variables):
        with self.start(*arguments, **variables) as script:
            return script.ends(code)

    def edit(self, name, old, new):
        path = self.folder / name
        assert old in path.read_text()
        path.write_text(path.read_text().replace(old, new))
