"""Servers whose closed runs become cold at once, and a look at which runs are cold."""

import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import commands
from client import PATIENCE, eventually
from http_api import get
from own_server import Server, binary
from postgres import program
from scene import Scene

LOW_MINIMUM = ["--dynamic-config-value", 'system.namespaceMinRetentionLocal="1s"']
# A retention of a second is allowed, and deletes at once.
SHORT_RETENTION = [*LOW_MINIMUM, "--dynamic-config-value", "retention.gracePeriod=0"]
# How a pointer begins.
_MARK = b"\0cold".hex()


def cold_flags(*folders):
    """The flags for these buckets. It creates the folders."""
    flags = ["--cold-after", "0s"]
    for folder in folders:
        folder.mkdir(exist_ok=True)
        flags += ["--cold-store", folder.as_uri()]
    return flags


def _is_url(store):
    return str(store).startswith("postgres")


def store_flags(store):
    """`store` is a SQLite file, or the URL of a PostgreSQL database."""
    return ["--store" if _is_url(store) else "--db-filename", str(store)]


def cold_runs(store):
    """How many journals begin with a pointer."""
    if _is_url(store):
        query = f"SELECT count(*) FROM steadfast.journal WHERE substr(bytes, 1, 5) = '\\x{_MARK}'"
        return int(subprocess.check_output([program("psql"), "-XAtq", "-c", query, store]))
    with closing(sqlite3.connect(f"{Path(store).as_uri()}?mode=ro", uri=True)) as database:
        return database.execute(f"SELECT count(*) FROM journal WHERE substr(bytes, 1, 5) = x'{_MARK}'").fetchone()[0]


def await_cold(store, count):
    def check():
        assert (found := cold_runs(store)) == count, f"{found} cold runs, and not {count}"
        return True

    eventually(check, every=0.1, despite=(sqlite3.OperationalError,))


def await_trouble(server, words):
    """Waits until the report on the storage has these words. It has the present cause of a trouble, and the log only the first."""

    def check():
        assert words in (found := get("/api/v1/storage", address=server.http_address).text), found
        return True

    eventually(check, every=0.2)


def packs_in(folder):
    """The files of a bucket, without those that only exist for a moment."""
    files = (it for it in folder.glob("*/*/**/*") if it.is_file())
    return sorted(it for it in files if "#" not in it.name and not it.name.startswith("."))


def run(*arguments, code=0, **process):
    """Runs a command of the program. Returns its standard output, and then its errors."""
    command = [binary(), *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, env={}, timeout=PATIENCE, check=False, **process)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def finished(client, result="done", **start_fields):
    """The scene of a workflow that has run one activity, and has completed."""
    scene = Scene(client)
    scene.id = start_fields.pop("workflow_id", scene.id)
    scene.begin(commands.activity(), **start_fields)
    scene.complete_activity(scene.poll_activity(), result)
    scene.step(commands.complete(result))
    return scene


def history_bytes(scene, client=None):
    """The events of the scene's first run. With `client`, the scene uses that one from now on."""
    if client:
        scene.client = scene.call = client
    return [event.SerializeToString(deterministic=True) for event in scene.events()]


class ColdServer(Server):
    """It keeps `cold.db` and its buckets in `folder`. `store` names another file, or a PostgreSQL database."""

    def __init__(self, folder, *more, store=None, buckets=1, cold=True, **process):
        self.folder, self.store = folder, store or folder / "cold.db"
        self.buckets = [folder / f"bucket-{number}" for number in range(buckets)]
        flags = cold_flags(*self.buckets) if cold else []
        super().__init__("--headless", *store_flags(self.store), *flags, *map(str, more), **process)

    def stop(self):
        """A node on PostgreSQL leaves its cluster, so the next one need not wait for its lease."""
        self.terminate()
        self.kill()

    def restarted(self, *more, cold=True):
        """Stops this server, and returns a new one with its store, its buckets and its ports."""
        self.stop()
        return ColdServer(self.folder, *more, store=self.store, buckets=len(self.buckets), cold=cold, after=self)

    def cold_runs(self):
        return cold_runs(self.store)

    def await_cold(self, count):
        await_cold(self.store, count)

    def packs(self, bucket=0):
        return packs_in(self.buckets[bucket])

    def run(self, *arguments, code=0):
        """Runs a command that calls this server."""
        return run(*arguments, "--address", self.address, code=code)
