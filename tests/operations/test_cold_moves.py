"""Exports, backups and old databases with cold runs (docs/migrate/between-stores.md, docs/operate/backup.md)."""

import json
import tarfile
from pathlib import Path

from client import eventually, payloads, refused
from cold import ColdServer, finished, history_bytes, run, store_flags
from scene import Scene

FIXTURES = Path(__file__).parents[1] / "promises" / "fixtures"


def exported(server, file, code=0):
    return run("export", *store_flags(server.store), "--cold-store", server.buckets[0].as_uri(), file, code=code)


def test_cold_runs_move_to_postgres_and_back(tmp_path, postgres):
    url, folders = postgres.url(postgres.create_database()), [tmp_path / name for name in ("first", "second", "last")]
    for folder in folders:
        folder.mkdir()
    with ColdServer(folders[0]) as first:
        scenes = [finished(first.client, input=payloads("x" * size)) for size in (1, 300_000)]
        before = [history_bytes(scene) for scene in scenes]
        first.await_cold(2)
        first.stop()
    files = set(tmp_path.iterdir())
    assert "give --cold-store" in run("export", "-f", first.store, tmp_path / "a", code=1)
    assert set(tmp_path.iterdir()) == files
    assert "0 open, 2 closed" in exported(first, tmp_path / "a")
    assert (tmp_path / "a").read_bytes().startswith(b"steadfast export 3\n")

    run("import", tmp_path / "a", "--store", url)
    with ColdServer(folders[1], store=url) as second:
        second.await_cold(2)
        assert [history_bytes(scene, second.client) for scene in scenes] == before
        second.stop()
    assert "give --cold-store" in run("export", "--store", url, tmp_path / "b", code=1)
    exported(second, tmp_path / "b")

    run("import", tmp_path / "b", "-f", folders[2] / "cold.db")
    with ColdServer(folders[2], cold=False) as last:
        assert [history_bytes(scene, last.client) for scene in scenes] == before


def test_an_export_says_that_it_lacks_archives(tmp_path):
    with ColdServer(tmp_path) as server:
        server.client("UpdateNamespace", config={"history_archival_state": "ARCHIVAL_STATE_ENABLED"})
        finished(server.client)
        server.await_cold(1)
        server.stop()
    assert "give --cold-store" in run("export", "-f", server.store, tmp_path / "export", code=1)
    assert not list(tmp_path.glob("export*"))
    assert "archives (1 run) are not in the export" in exported(server, tmp_path / "export")


def test_an_older_backup_reads_its_runs_after_deletions_and_a_purge(tmp_path):
    backup = tmp_path / "backup.db"
    with ColdServer(tmp_path, cold=False) as server:
        kept, deleted, purged = (finished(server.client) for _ in range(3))
        before = [history_bytes(scene) for scene in (kept, deleted)]
        assert "cold" not in run("backup", "-f", server.store, backup).replace(str(tmp_path), "").replace("cold.db", "")
        with server.restarted() as server:
            server.await_cold(3)
            printed = run("backup", "-f", server.store, backup, "--overwrite")
            assert "alone is not complete" in printed and "--cold-keep" in printed
            for scene in (deleted, purged):
                server.client("DeleteWorkflowExecution", workflow_execution=scene.execution())
            server.await_cold(1)
            packs = len(server.packs())
            assert "Erased 1 run" in server.run("cold", "purge", "--workflow-id", purged.id, "--yes")
            # If the run had a pack of its own, the purge has deleted that pack.
            faults = {"lost", "unnamed"} | ({"missing"} if len(server.packs()) < packs else set())
            finished(server.client)
            server.await_cold(2)
            server.stop()

    assert "--cold-read-only" in run("restore", backup, "-f", server.store, "--replace")
    objects = server.packs()
    with ColdServer(tmp_path, "--cold-read-only", "--cold-keep", "0s") as server:
        assert [history_bytes(scene, server.client) for scene in (kept, deleted)] == before
        with refused("DATA_LOSS"):
            history_bytes(purged, server.client)
        finished(server.client)
        findings = json.loads(server.run("cold", "check", "-o", "json", code=2))["findings"]
        assert faults == {finding["kind"] for finding in findings}, findings
        assert "read-only" in server.run("cold", "purge", "--yes", code=1)
        assert (server.packs(), server.cold_runs()) == (objects, 3)


def test_the_runs_of_a_released_database_move(tmp_path):
    with tarfile.open(FIXTURES / "sqlite-9.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    [database] = tmp_path.glob("*.db")

    def histories(client):
        names = (it.namespace_info.name for it in client("ListNamespaces").namespaces)
        read = {}
        for client.namespace in names:
            for it in client("ListWorkflowExecutions", query="ExecutionStatus != 'Running'").executions:
                read[it.execution.run_id] = Scene(client).events(it.execution.run_id, it.execution.workflow_id)
        return read

    with ColdServer(tmp_path, store=database, cold=False) as server:
        before = histories(server.client)
        with server.restarted() as server:

            def moved():
                runs = json.loads(run("cold", "find", "--cold-store", server.buckets[0].as_uri(), "-o", "json"))
                return set(before) <= {it["runId"] for it in runs} and server.cold_runs() == len(runs)

            eventually(moved, every=0.2)
            assert before and before.items() <= histories(server.client).items()
