"""Which runs move, and when packs leave the bucket (docs/internals/cold-store.md)."""

import shutil
import sqlite3
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from client import HOUR, eventually, refused
from cold import (
    SHORT_RETENTION,
    ColdServer,
    await_trouble,
    finished,
    history_bytes,
    run,
)
from scene import Scene

NO_CACHE = ["--dynamic-config-value", "history.hostLevelCacheMaxSizeBytes=0"]
LOOPBACK = ["--dynamic-config-value", 'callback.allowedAddresses=[{"Pattern":"127.0.0.1:*","AllowInsecure":true}]']


def delete(server, scene):
    server.client("DeleteWorkflowExecution", workflow_execution=scene.execution())


def configure(server, **config):
    server.client("UpdateNamespace", config=config)


def catalogue_rows(server):
    with closing(sqlite3.connect(f"{server.store.as_uri()}?mode=ro", uri=True)) as database:
        return database.execute("SELECT count(*) FROM packs").fetchone()[0]


@pytest.mark.parametrize("on_postgres", [False, True])
def test_a_pack_goes_after_its_last_run_whatever_has_ended_it(tmp_path, request, on_postgres):
    postgres = request.getfixturevalue("postgres") if on_postgres else None
    store = postgres and postgres.url(postgres.create_database())
    with ColdServer(tmp_path, *SHORT_RETENTION, *NO_CACHE, "--cold-keep", "1s", store=store) as server:
        client, scenes = server.client, {}
        for name in ("shortened", "removed", "emptied", "kept"):
            client("RegisterNamespace", namespace=name, workflow_execution_retention_period={"seconds": HOUR})
            client.namespace = name
            scenes[name] = finished(client)
        before = history_bytes(scenes["kept"])
        server.await_cold(4)
        foreign = server.packs()[0].with_name("notes.txt")
        foreign.write_text("not ours")
        client.namespace = "shortened"
        configure(server, workflow_execution_retention_ttl={"seconds": 1})
        client.namespace = "removed"
        client("DeleteNamespace")
        client.namespace = "emptied"
        delete(server, scenes["emptied"])
        eventually(lambda: len(server.packs()) == 2)
        client.namespace = "kept"
        assert foreign.exists() and history_bytes(scenes["kept"]) == before


def test_packs_become_archives_without_the_runs_that_were_deleted_before(tmp_path):
    with ColdServer(tmp_path, cold=False) as first:
        deleted, archived = finished(first.client), finished(first.client)
        with first.restarted(*SHORT_RETENTION, "--cold-keep", "1s") as server:
            server.await_cold(2)
            delete(server, deleted)
            server.await_cold(1)
            configure(server, history_archival_state="ARCHIVAL_STATE_ENABLED", workflow_execution_retention_ttl={"seconds": 1})
            server.await_cold(0)
            find = ["cold", "find", "--cold-store", server.buckets[0].as_uri()]
            eventually(lambda: deleted.run_id not in run(*find), every=0.2)
            assert archived.run_id in run(*find)


def test_a_run_moves_when_it_has_delivered_its_callback(tmp_path):
    is_welcome = threading.Event()

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers.get("content-length", 0)))
            self.send_response(200 if is_welcome.is_set() else 503)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Receiver) as receiver, ColdServer(tmp_path, *LOOPBACK) as server:
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        calling = Scene(server.client)
        calling.start(completion_callbacks=[{"nexus": {"url": f"http://127.0.0.1:{receiver.server_port}/"}}])
        calling.terminate()
        later = finished(server.client)
        server.await_cold(1)
        assert later.run_id in run("cold", "find", "--cold-store", server.buckets[0].as_uri())
        is_welcome.set()
        server.await_cold(2)
        receiver.shutdown()


def test_a_bucket_that_is_away_costs_no_row_and_one_warning(tmp_path):
    with ColdServer(tmp_path, "--log-level", "info") as server:
        finished(server.client)
        server.await_cold(1)
        away = server.buckets[0].rename(tmp_path / "away")
        closed = []
        eventually(lambda: closed.append(finished(server.client)) or len(closed) >= 8, every=0.25)
        eventually(lambda: "a cold store fails" in server.log())
        assert catalogue_rows(server) == 1
        away.rename(server.buckets[0])
        server.await_cold(1 + len(closed))
        eventually(lambda: "a cold store works again" in server.log())
        assert server.log().count("a cold store fails") == 1


def test_a_bucket_that_is_added_later_gets_the_older_packs(tmp_path):
    with ColdServer(tmp_path) as server:
        scene = finished(server.client)
        before = history_bytes(scene)
        server.await_cold(1)
        server.stop()
    # A broken link in the place of the namespace's folder keeps the copy from ending.
    obstacle = tmp_path / "bucket-1" / server.packs()[0].parents[1].name
    obstacle.parent.mkdir()
    obstacle.symlink_to(tmp_path / "nowhere")
    with ColdServer(tmp_path, buckets=2) as server:
        await_trouble(server, "BucketIncomplete")
        assert "lacks earlier packs" in server.run("status", "--check", code=2)
    obstacle.unlink()
    with ColdServer(tmp_path, *NO_CACHE, "--log-level", "info", buckets=2) as server:
        eventually(lambda: "the earlier packs are copied" in server.log())
        server.run("cold", "check")
        server.packs(0)[0].unlink()
        assert history_bytes(scene, server.client) == before


def test_a_new_bucket_also_gets_the_packs_that_only_a_backup_needs(tmp_path):
    with ColdServer(tmp_path) as server:
        scene = finished(server.client)
        server.await_cold(1)
        server.stop()
    backup = shutil.copy(server.store, tmp_path / "backup.db")
    with ColdServer(tmp_path) as server:
        before = history_bytes(scene, server.client)
        server.run("cold", "recall")
        assert server.cold_runs() == 0
    with ColdServer(tmp_path, buckets=2) as server:
        eventually(lambda: len(server.packs(1)) == 1)
        server.packs(0)[0].unlink()
    with ColdServer(tmp_path, "--cold-read-only", store=backup, buckets=2) as restored:
        assert history_bytes(scene, restored.client) == before


def test_a_shorter_keep_waits_and_is_announced(tmp_path):
    with ColdServer(tmp_path) as first:
        finished(first.client)
        first.await_cold(1)
        first.run("cold", "recall")
        with first.restarted("--cold-keep", "0s") as server:
            await_trouble(server, "--cold-keep is now only")
            assert len(server.packs()) == 1


def test_a_new_archive_hides_deleted_runs_and_keeps_them_for_backups(tmp_path):
    with ColdServer(tmp_path, cold=False) as first:
        deleted, archived = finished(first.client), finished(first.client)
        with first.restarted(*SHORT_RETENTION) as server:
            server.await_cold(2)
            delete(server, deleted)
            server.await_cold(1)
            on = dict.fromkeys(["history_archival_state", "visibility_archival_state"], "ARCHIVAL_STATE_ENABLED")
            configure(server, **on, workflow_execution_retention_ttl={"seconds": 1})
            server.await_cold(0)
            listed = server.client("ListArchivedWorkflowExecutions").executions
            assert [it.execution.run_id for it in listed] == [archived.run_id]
            with refused("NOT_FOUND", detail="any"):
                history_bytes(deleted, server.client)
            find = ["cold", "find", "--cold-store", server.buckets[0].as_uri()]
            assert deleted.run_id in run(*find)
            assert "Erased 1 run" in server.run("cold", "purge", "--yes")
            assert deleted.run_id not in run(*find) and history_bytes(archived, server.client)
