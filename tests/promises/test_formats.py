"""The format rises only with the first stream or chunk. Both then pass an export, a backup and a cold store."""

import json
import re
import sqlite3
import uuid
from contextlib import closing
from types import SimpleNamespace

import cold
import pytest
from client import payloads
from kinds import LargePayloads, Namespace, Streams, Workflows
from members import patiently
from own_server import free_port
from stores import serving, steadfast, stop

RISEN = "older versions of Steadfast no longer open it"
LARGE = "x" * 20_000
# How an envelope begins.
MARK = b"\0chunks".hex()


class File:
    """A SQLite file, and its formats before and after the rise."""

    plain, raised = 9, 11

    def __init__(self, path):
        self.place = path
        self.flags = cold.store_flags(path)

    def ask(self, query):
        with closing(sqlite3.connect(self.place)) as database:
            return database.execute(query).fetchone()[0]

    def format(self):
        return self.ask("PRAGMA user_version")

    def envelopes(self):
        return self.ask(f"SELECT count(*) FROM journal WHERE substr(bytes, 1, 7) = x'{MARK}'")


class Schema:
    plain, raised = 2, 5

    def __init__(self, postgres, database=None):
        self.postgres, self.database = postgres, database or postgres.create_database()
        self.place = postgres.url(self.database)
        self.flags = cold.store_flags(self.place)

    def ask(self, query):
        return int(self.postgres.sql(query, self.database))

    def format(self):
        return self.ask("SELECT version FROM steadfast.steadfast")

    def envelopes(self):
        return self.ask(f"SELECT count(*) FROM steadfast.journal WHERE substr(bytes, 1, 7) = '\\x{MARK}'")


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.needs("postgres"))])
def store(request, tmp_path):
    return File(tmp_path / "a.db") if request.param == "sqlite" else Schema(request.getfixturevalue("postgres"))


def served_by(node):
    """A node of a cluster, as the kinds need a server."""
    return SimpleNamespace(client=node.client(), http_address=node.http_address)


def logged(server):
    return server.log()


def first_line(export):
    with export.open("rb") as file:
        return file.readline().decode().strip()


def start_large(server, workflow_id="large"):
    Workflows(server).scene(workflow_id).start(input=payloads(LARGE))


def create_stream(server):
    return Streams(server).stream("PUT", Streams.NAMED)


def fill(server):
    """Returns the answers about what it has written."""
    for kind in (Namespace, Streams, LargePayloads):
        kind(server).write()
    return read(server)


def read(server):
    return [kind(server).read() for kind in (Streams, LargePayloads)]


def finish(server):
    for kind in (Streams, LargePayloads):
        kind(server).finish()


@pytest.mark.parametrize("first_use", [create_stream, start_large])
def test_the_format_rises_with_its_first_use(store, first_use):
    with serving(*store.flags) as server:
        work = Workflows(server)
        work.scene("small").start(input=payloads("x" * 10_000))
        work.http("/e/key", {"name": "large", "data": {"text": LARGE}})
        assert Streams(server).stream("GET", Streams.NAMED).status == 404
        stop(server)
    assert store.format() == store.plain
    for use, warnings in [(first_use, 1), (lambda server: start_large(server, "later"), 0)]:
        with serving(*store.flags) as server:
            use(server)
            stop(server)
            assert logged(server).count(RISEN) == warnings
        assert store.format() == store.raised
    assert store.envelopes() == (2 if first_use is start_large else 1)
    # The doctor objects that the PostgreSQL of the tests runs without fsync.
    code = int(isinstance(store, Schema))
    assert "is not damaged" in cold.run("doctor", *store.flags, "--port", 0, "--http-port", 0, "--headless", code=code)


def test_the_format_waits_for_an_older_node_and_then_rises_for_all(cluster):
    nodes, store = cluster.start(2), Schema(cluster.postgres, cluster.database)
    one, other = map(served_by, nodes)
    # The row of a node with a long lease, and a contact that has an address and the level 6.
    address = f"127.0.0.1:{free_port()}".encode()
    contact = bytes([0x0A, len(address), *address, 0x30, 6]).hex()
    cluster.sql(f"INSERT INTO steadfast.nodes VALUES ('{uuid.uuid4()}', 9, 'old', '\\x{contact}', 0, 0, 600000, now())")
    for server in (one, other):
        refusal = create_stream(server)
        assert refusal.status == 503 and "the node old has no streams yet; finish the upgrade" in refusal.text
    start_large(one)
    assert (store.format(), store.envelopes()) == (store.plain, 0)

    cluster.sql("DELETE FROM steadfast.nodes WHERE name = 'old'")
    patiently(lambda: create_stream(one).status in (200, 201))
    for number in range(8):
        start_large(other, f"large-{number}")
    assert (store.format(), store.envelopes()) == (store.raised, 8)
    patiently(lambda: sum(node.log().count(RISEN) for node in nodes) == 1)


def test_streams_and_chunks_move_to_postgres_and_back(postgres, tmp_path):
    first, last = File(tmp_path / "first.db"), File(tmp_path / "last.db")
    with serving(*first.flags) as server:
        answers = fill(server)
    for source, target in [(first, middle := Schema(postgres)), (middle, last)]:
        export = tmp_path / f"to-{target.raised}.export"
        steadfast("export", *source.flags, export)
        assert first_line(export) == "steadfast export 3"
        assert re.search(r"streams +2\n", cold.run("import", export, *target.flags))
        assert (target.format(), target.envelopes()) == (target.raised, source.envelopes())
        with serving(*target.flags) as server:
            assert read(server) == answers
            if target is last:
                finish(server)
            stop(server)


def test_an_import_over_temporals_api_stores_large_payloads_as_chunks(tmp_path):
    target = File(tmp_path / "a.db")
    with serving("--in-memory") as source:
        LargePayloads(source).write()
        answers = LargePayloads(source).read()
        steadfast("import", "--from-temporal", "--address", source.address, *target.flags)
    assert target.format() == target.raised
    # The inputs have 1.4 MB.
    assert target.ask("SELECT sum(length(bytes)) FROM journal") < 400_000
    with serving(*target.flags) as server:
        assert LargePayloads(server).read() == answers
        LargePayloads(server).finish()


def test_an_export_without_streams_and_chunks_is_a_way_back(tmp_path):
    source, target, export = File(tmp_path / "a.db"), File(tmp_path / "b.db"), tmp_path / "export"
    with serving(*source.flags) as server:
        assert create_stream(server).status == 201
        assert Streams(server).stream("DELETE", Streams.NAMED).status == 204
        stop(server)
    steadfast("export", *source.flags, export)
    steadfast("import", export, *target.flags)
    assert (source.format(), first_line(export), target.format()) == (source.raised, "steadfast export 2", target.plain)
    # The new store does not take the old one's rise for its own.
    with serving(*target.flags) as server:
        start_large(server)
        stop(server)
    assert target.format() == target.raised


def test_streams_and_chunks_are_in_a_backup_and_in_the_report(tmp_path):
    source, restored, backup = File(tmp_path / "a.db"), File(tmp_path / "b.db"), tmp_path / "backup"
    with serving(*source.flags) as server:
        answers = fill(server)
        steadfast("backup", backup, *source.flags)
    steadfast("restore", backup, *restored.flags)
    assert restored.format() == restored.raised
    with serving(*restored.flags) as server:
        assert read(server) == answers
        usage = next(it for it in Streams(server).http("/api/v1/storage")["namespaces"] if it.get("namespace") == "default")
        kinds = {it["kind"].removeprefix("STORAGE_KIND_"): it for it in usage["kinds"]}
        assert int(kinds["STREAMS"]["count"]) == 2
        # The inputs have 1.3 MB.
        assert int(kinds["OPEN_WORKFLOWS"]["bytes"]) < 400_000
        finish(server)


def test_runs_with_chunks_become_cold_and_come_back(store, tmp_path):
    bucket, export, imported = tmp_path / "bucket", tmp_path / "export", File(tmp_path / "imported.db")
    where = ["--cold-store", bucket.as_uri()]
    with serving(*store.flags, *cold.cold_flags(bucket)) as server:
        answers = fill(server)
        cold.await_cold(store.place, 1)
        assert read(server) == answers
        found = json.loads(cold.run("cold", "find", "agent-closed", "--history", *where))
        assert found == {"events": Workflows(server).history("agent-closed")}
        cold.run("cold", "check", "--address", server.address)
        steadfast("export", "--live", *store.flags, *where, export)
        cold.run("cold", "recall", "--address", server.address)
        assert (cold.cold_runs(store.place), read(server)) == (0, answers)
        stop(server)
    assert store.format() == store.raised
    steadfast("import", export, *imported.flags)
    with serving(*imported.flags) as server:
        assert read(server) == answers
