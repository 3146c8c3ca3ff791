"""Unpacks a fixture, and starts a server on its data."""

import json
import subprocess
import tarfile
from contextlib import contextmanager
from pathlib import Path

import cold
from cassandra_rows import insert_rows
from client import eventually
from http_api import request
from kinds import KINDS
from own_server import Server, binary
from postgres import program

FIXTURES = Path(__file__).resolve().parent / "fixtures"
DATABASE, DUMP, EXPORT, ANSWERS, BUCKET = "steadfast.db", "dump.sql", "steadfast.export", "answers.json", "bucket"
ROWS = "rows.json"
# tests/cassandra opens these.
ON_CASSANDRA = ["cassandra-1-b91c58c1"]
AUDIT = ("--audit", "--audit-retention", "36500d")
SITE = ("--site", "east")


def steadfast(*arguments):
    subprocess.run([binary(), *arguments], check=True)


def unpack(fixture, folder):
    with tarfile.open(fixture) as archive:
        for member in archive:
            (folder / member.name).parent.mkdir(parents=True, exist_ok=True)
            (folder / member.name).write_bytes(archive.extractfile(member).read())


def load(folder, url=None):
    """Does what an operator does with these files, and returns the flags that name the store. `url` is that of an empty database."""
    store = ["--store", url] if url else ["--db-filename", str(folder / DATABASE)]
    if (folder / DUMP).exists():
        subprocess.run([program("psql"), "-Xq", "-o", "/dev/null", "-v", "ON_ERROR_STOP=1", "-f", folder / DUMP, url], check=True)
        steadfast("migrate", *store)
        if "COPY steadfast.site " in (folder / DUMP).read_text():
            store += SITE
    if (folder / ROWS).exists():
        steadfast("migrate", *store)
        insert_rows(url, json.loads((folder / ROWS).read_text()))
    if (folder / EXPORT).exists():
        steadfast("import", folder / EXPORT, *store)
    return store + (cold.cold_flags(folder / BUCKET) if (folder / BUCKET).exists() else [])


def stop(server):
    """A node on PostgreSQL leaves its cluster, so the next one need not wait for its lease."""
    server.child.terminate()
    assert server.child.wait() == 0


def without_new_fields(answer, released):
    """A later program may add fields to an answer."""
    if isinstance(answer, dict) and isinstance(released, dict):
        return {key: without_new_fields(value, released[key]) for key, value in answer.items() if key in released}
    if isinstance(answer, list) and isinstance(released, list) and len(answer) == len(released):
        return [without_new_fields(*pair) for pair in zip(answer, released, strict=True)]
    return answer


def assert_whole(server, folder):
    """The server has the data of the fixture in this folder. It must answer as the released program did, and let all open work end."""
    released = json.loads((folder / ANSWERS).read_text())
    kinds = {name: KINDS[name](server) for name in released}
    for name, kind in kinds.items():
        assert without_new_fields(kind.read(), released[name]) == released[name], name
    # A bucket knows its database, and a restored dump is another one.
    if (folder / BUCKET / "owner").exists():
        steadfast("cold", "adopt", "--yes", "--address", server.address)
    for kind in kinds.values():
        kind.finish()


@contextmanager
def serving(*options, is_headless=True):
    """A server that is ready. It is killed at the end."""
    server = Server(f"--headless={str(is_headless).lower()}", *options)
    try:
        eventually(lambda: request("GET", "/readyz", address=server.http_address).status == 200, despite=(OSError,))
        yield server
    finally:
        server.kill()
