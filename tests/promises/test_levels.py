"""A server refuses data that it does not fully understand, and leaves it as it is."""

import shutil
import sqlite3
import subprocess
import uuid
from contextlib import closing

import cold
import pytest
from client import PATIENCE, Client, refused, seconds
from http_api import request
from kinds import Recurring, Schedules, Workflows
from members import patiently
from newer import ANY_PORTS, HIGHER_NOTE, NEWER_VERSION, REFUSAL, refusal_of_start
from own_server import free_port
from postgres import program
from stores import serving, steadfast, stop
from test_formats import File, Schema, served_by

NOTE = f"('{HIGHER_NOTE}', '{NEWER_VERSION}')"


def change_file(path, statement):
    with closing(sqlite3.connect(path)) as database, database:
        return database.execute(statement).fetchall()


def with_a_higher_note(path):
    with serving("--db-filename", str(path)) as server:
        Workflows(server).scene("order").start()
        stop(server)
    change_file(path, f"INSERT INTO meta (key, value) VALUES ('{HIGHER_NOTE}', x'{NEWER_VERSION.encode().hex()}')")
    return File(path)


def test_a_store_notes_a_level_with_the_first_change_that_has_it(tmp_path):
    store, notes = File(tmp_path / "a.db"), "SELECT key, CAST(value AS text) FROM meta WHERE key LIKE 'level/%'"
    with serving(*store.flags) as server:
        Schedules(server).write()
        stop(server)
    assert change_file(store.place, notes) == []
    with serving(*store.flags) as server:
        Recurring(server).write()
        stop(server)
    assert change_file(store.place, notes) == [("level/9", cold.run("--version").split()[1])]


def test_a_file_with_a_higher_level_is_refused_and_stays_unchanged(tmp_path):
    store = with_a_higher_note(tmp_path / "a.db")
    files = {path.name: path.read_bytes() for path in tmp_path.iterdir()}
    assert REFUSAL in refusal_of_start(*store.flags)
    assert REFUSAL in cold.run("doctor", *ANY_PORTS, *store.flags, code=1)
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == files


def test_no_command_checkpoints_the_wal_of_a_newer_version(tmp_path):
    folder, export = tmp_path / "killed", tmp_path / "export"
    with serving("--db-filename", str(tmp_path / "a.db")) as server:
        stop(server)
    steadfast("export", "--db-filename", tmp_path / "a.db", export)
    with closing(sqlite3.connect(tmp_path / "a.db")) as database:
        with database:
            database.execute(f"INSERT INTO meta (key, value) VALUES ('{HIGHER_NOTE}', x'{NEWER_VERSION.encode().hex()}')")
        # While a connection is open, the files are as a kill leaves them.
        folder.mkdir()
        for path in tmp_path.glob("a.db*"):
            shutil.copy(path, folder)
    data = [folder / "a.db", folder / "a.db-wal"]
    before = [path.read_bytes() for path in data]
    for command in (["dev", *ANY_PORTS], ["import", export], ["import", "--accept-partial"], ["export", "--undo-move"]):
        assert REFUSAL in cold.run(*command, "--db-filename", folder / "a.db", code=1)
    assert [path.read_bytes() for path in data] == before


def test_a_backup_with_a_higher_level_is_not_restored(tmp_path):
    backup, target = tmp_path / "backup", tmp_path / "b.db"
    steadfast("backup", *with_a_higher_note(tmp_path / "a.db").flags, backup)
    assert REFUSAL in cold.run("restore", backup, "--db-filename", target, code=1)
    assert not target.exists()


def test_an_export_with_a_higher_level_is_not_imported(tmp_path):
    export, target = tmp_path / "export", tmp_path / "b.db"
    steadfast("export", *with_a_higher_note(tmp_path / "a.db").flags, export)
    assert REFUSAL in cold.run("import", export, "--db-filename", target, code=1)
    assert not target.exists()


def test_a_database_with_a_higher_level_is_refused_and_stays_unchanged(postgres):
    store = Schema(postgres)
    with serving(*store.flags) as server:
        Workflows(server).scene("order").start()
        stop(server)
    postgres.sql(f"INSERT INTO steadfast.meta (key, value) VALUES {NOTE}", store.database)

    def dump():
        lines = subprocess.check_output([program("pg_dump"), store.place], text=True).splitlines()
        # Newer versions draw a key for these lines.
        return [line for line in lines if not line.startswith(("\\restrict", "\\unrestrict"))]

    before = dump()
    assert REFUSAL in cold.run("migrate", *store.flags, code=1)
    assert REFUSAL in cold.run("export", "--undo-move", *store.flags, code=1)
    assert REFUSAL in refusal_of_start(*store.flags)
    assert REFUSAL in cold.run("doctor", *ANY_PORTS, *store.flags, code=1)
    assert dump() == before


# The fields `level` and `changes` of a workflow's record.
@pytest.mark.parametrize(("fields", "words"), [("2863", "has level 99, but this is Steadfast"), ("1203b83e01", "has a change that Steadfast")])
def test_a_run_with_a_record_of_a_newer_version_is_refused_and_kept(fields, words, tmp_path):
    store, journal = File(tmp_path / "a.db"), "SELECT execution, seq, bytes FROM journal"
    with serving(*store.flags) as server:
        Workflows(server).scene("order").start()
        stop(server)
    [(_, _, record)] = change_file(store.place, journal)
    change_file(store.place, f"UPDATE journal SET bytes = x'{record.hex()}{fields}'")
    before = change_file(store.place, journal)
    with serving(*store.flags) as server:
        scene = Workflows(server).scene("order")
        for call in (scene.describe, scene.signal, scene.terminate):
            with refused("UNAVAILABLE", contains=words):
                call()
        stop(server)
        assert words in server.log()
    assert change_file(store.place, journal) == before


def test_a_node_stops_before_it_opens_a_shard_with_a_higher_level(cluster):
    newer, older = cluster.start(2)
    cluster.sql(f"INSERT INTO steadfast.meta (key, value) VALUES {NOTE}")
    newer.child.terminate()
    assert older.child.wait(PATIENCE) == 1
    assert REFUSAL in older.log()


def test_a_change_of_a_journal_waits_for_an_older_node(cluster):
    [node] = cluster.start(1)
    server = served_by(node)
    scene = Workflows(server).scene("cron")
    scene.start(cron_schedule="@every 1h", workflow_run_timeout=seconds(30))
    Recurring(server).change({**Recurring.CRON, "id": "cron"}, "PAUSE")
    # The row of a node with a long lease, and a contact that has an address and the level 8.
    address = f"127.0.0.1:{free_port()}".encode()
    contact = bytes([0x0A, len(address), *address, 0x30, 8]).hex()
    cluster.sql(f"INSERT INTO steadfast.nodes VALUES ('{uuid.uuid4()}', 9, 'old', '\\x{contact}', 0, 0, 600000, now())")

    def pause_again():
        body = {"key": {**Recurring.CRON, "id": "cron"}, "action": "RECURRING_ACTION_PAUSE"}
        return request("POST", "/api/v1/namespaces/default/recurring-work/change", body, address=server.http_address)

    patiently(lambda: "the node old has no changes of recurring work yet" in pause_again().text)
    # No row of the table of requests names this RPC. Only its record has the level.
    with refused("UNAVAILABLE", "the node old has no support for this change yet; finish the upgrade"):
        Client(node.address)("UnpauseWorkflowExecution", workflow_id="cron", request_id="go")
    assert scene.status() == "PAUSED"
    cluster.sql("DELETE FROM steadfast.nodes WHERE name = 'old'")
    patiently(lambda: pause_again().status == 200)
    server.client("UnpauseWorkflowExecution", workflow_id="cron", request_id="go")
    assert scene.status() == "RUNNING"
