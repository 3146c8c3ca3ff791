"""A real PostgreSQL in a temporary folder, on a free port of loopback. It ends with the test's process, also if that is
killed. `test-crates/test-postgres` is the same for Rust."""

import os
import shutil
import signal
import subprocess
import tempfile
import time
import uuid
from contextlib import contextmanager, suppress
from glob import glob
from pathlib import Path

from own_server import free_port

# PostgreSQL refuses to run as root.
OWNER = {"user": "nobody", "cwd": "/"} if os.getuid() == 0 else {}
_GUARD = 'read line; [ ! -e "$1/data/postmaster.pid" ] || "$0" stop -s -m immediate -D "$1/data"; rm -rf "$1"'
# pg_rewind needs the hints, and the log since the last common checkpoint.
_SETTINGS = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_buffers = 32MB
wal_log_hints = on
wal_keep_size = 256MB
wal_retrieve_retry_interval = 200ms
"""


def program(name):
    """The path of one of PostgreSQL's programs. Debian keeps them out of the PATH."""
    folders = [os.environ.get("POSTGRES_BIN", ""), os.environ["PATH"], *glob("/usr/lib/postgresql/*/bin")]
    initdb = shutil.which("initdb", path=os.pathsep.join(folders))
    assert initdb, "PostgreSQL 15 or newer is needed: apt-get install postgresql"
    return str(Path(initdb).resolve().with_name(name))


def _until(condition, what):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end, f"PostgreSQL: {what}"
        time.sleep(0.02)


class Postgres:
    """Its superuser `postgres` needs no password. `settings` are lines for its configuration."""

    def __init__(self, fsync=False, settings=""):
        self._reserve()
        self._run(
            "initdb",
            "--no-sync",
            "--no-locale",
            "-E",
            "UTF8",
            "-A",
            "trust",
            "-U",
            "postgres",
        )
        with open(f"{self.data}/postgresql.conf", "a") as file:
            file.write(f"{_SETTINGS}fsync = {fsync}\n{settings}\n")
        self.start()

    def _reserve(self):
        self.folder = tempfile.mkdtemp(prefix="steadfast-postgres-")
        if OWNER:
            shutil.chown(self.folder, OWNER["user"])
        self.guard = subprocess.Popen(
            ["sh", "-c", _GUARD, program("pg_ctl"), self.folder],
            stdin=subprocess.PIPE,
            start_new_session=True,
            **OWNER,
        )
        self.port, self.data = free_port(), f"{self.folder}/data"

    def _run(self, name, *arguments):
        command = [program(name), *arguments, "-D", self.data]
        done = subprocess.run(
            command, check=False, capture_output=True, text=True, **OWNER
        )
        assert done.returncode == 0, f"{name}: {done.stderr}"

    def url(self, database="postgres"):
        return f"postgres://postgres@127.0.0.1:{self.port}/{database}"

    def sql(self, statement, database="postgres"):
        """Returns what the statement prints."""
        command = [program("psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", "-c", statement]
        return subprocess.check_output(
            [*command, self.url(database)], text=True
        ).strip()

    def create_database(self):
        """Returns the name of a new database."""
        name = f"test_{uuid.uuid4().hex[:12]}"
        self.sql(f"CREATE DATABASE {name}")
        return name

    def set(self, name, value):
        """Changes a setting that needs no restart."""
        self.sql(f"ALTER SYSTEM SET {name} = '{value}'")
        self.sql("SELECT pg_reload_conf()")

    def start(self):
        """Starts it again after `crash` or `shut_down`."""
        self._run(
            "pg_ctl", "start", "-l", f"{self.folder}/log", "-o", f"-p {self.port}"
        )

    def crash(self):
        self._run("pg_ctl", "stop", "-m", "immediate")

    def shut_down(self):
        self._run("pg_ctl", "stop", "-m", "fast")

    @contextmanager
    def frozen(self):
        """Its processes stand still. The kernel still accepts connections and bytes for them."""
        parent = int(Path(self.data, "postmaster.pid").read_text().split()[0])
        processes = [parent]
        try:
            os.kill(parent, signal.SIGSTOP)
            processes += map(
                int, Path(f"/proc/{parent}/task/{parent}/children").read_text().split()
            )
            for process in processes:
                os.kill(process, signal.SIGSTOP)
            yield
        finally:
            for process in processes:
                with suppress(ProcessLookupError):
                    os.kill(process, signal.SIGCONT)

    def standby(self, synchronous=False, port=None):
        """Starts a standby of this server. `port` is that of a relay through which it replicates."""
        new = Postgres.__new__(Postgres)
        new._reserve()
        new._run(
            "pg_basebackup", "--checkpoint=fast", "--no-sync", "--dbname", self.url()
        )
        new._start_as_standby(port or self.port)
        if synchronous:
            self.set("synchronous_standby_names", "*")
            _until(
                lambda: (
                    "sync"
                    in self.sql("SELECT sync_state FROM pg_stat_replication").split()
                ),
                "no standby",
            )
            # Commits wait once the checkpointer has read the setting.
            self.sql("CHECKPOINT")
        return new

    def _start_as_standby(self, port):
        Path(self.data, "standby.signal").touch()
        Path(self.data, "postgresql.auto.conf").write_text(
            f"primary_conninfo = '{_source(port)}'\n"
        )
        self.start()

    def follow(self, port):
        """Makes a standby replicate from another port."""
        self.set("primary_conninfo", _source(port))

    def is_standby(self):
        return self.sql("SELECT pg_is_in_recovery()") == "t"

    def catch_up(self, standby):
        """Waits until the standby shows all that this server has committed."""
        written = self.sql("SELECT pg_current_wal_flush_lsn()")
        _until(
            lambda: (
                standby.sql(f"SELECT pg_last_wal_replay_lsn() >= '{written}'") == "t"
            ),
            "the standby is behind",
        )

    def promote(self):
        assert self.sql("SELECT pg_promote()") == "t"

    def rewind(self, primary, port=None):
        """Makes an old primary a standby of the new one. It loses what only it had."""
        if Path(self.data, "postmaster.pid").exists():
            self.shut_down()
        # pg_rewind reads the timeline of the last checkpoint.
        primary.sql("CHECKPOINT")
        self._run("pg_rewind", "--no-sync", "--source-server", primary.url())
        self._start_as_standby(port or primary.port)

    def stop(self):
        """Ends it, and deletes its files."""
        self.guard.communicate()


def _source(port):
    return f"host=127.0.0.1 port={port} user=postgres"
