"""Which database may change a bucket (docs/reference/storage.md#the-owner-of-a-bucket)."""

import shutil
import sqlite3
from contextlib import ExitStack, closing

import grpc
import pytest
from client import eventually
from cold import ColdServer, await_trouble, finished, history_bytes, run
from http_api import get
from postgres import Postgres


def one_more_cold_run(folder, **options):
    """Returns the server, which has stopped, and the scene."""
    with ColdServer(folder, "--cold-keep", "0s", **options) as server:
        count, scene = server.cold_runs(), finished(server.client)
        server.await_cold(count + 1)
        server.stop()
    return server, scene


def content(bucket):
    return {file: file.read_bytes() for file in bucket.rglob("*") if file.is_file()}


def as_of_an_older_program(server):
    (server.buckets[0] / "owner").unlink()
    with closing(sqlite3.connect(server.store)) as database, database:
        database.execute("DELETE FROM meta WHERE key LIKE 'cold/buckets/%'")


def assert_only_reads(folder, store, scene, why):
    before = content(folder / "bucket-0")
    with ColdServer(folder, "--cold-keep", "0s", store=store) as copy:
        assert history_bytes(scene, copy.client)
        copy.client("DeleteWorkflowExecution", workflow_execution=scene.execution())
        finished(copy.client)
        copy.await_cold(0)
        await_trouble(copy, why)
        # The keeper has retired the pack, which is due at once.
        eventually(lambda: "Checked 0 packs" in copy.run("cold", "check"), every=0.3)
        assert "steadfast cold adopt" in " ".join(copy.run("status", "--check", code=2).split())
        for command in (["purge", "--unnamed", "--yes"], ["check", "--repair"], ["adopt"]):
            assert why in copy.run("cold", *command, code=1)
        assert copy.cold_runs() == 0
        copy.stop()
    assert content(folder / "bucket-0") == before


@pytest.mark.parametrize("way", ["file", "import", "older backup", "older file"])
def test_a_copy_changes_nothing_while_the_original_is_stopped(way, tmp_path):
    (original, scene), copy = one_more_cold_run(tmp_path), tmp_path / "copy.db"
    if way.startswith("older"):
        as_of_an_older_program(original)
    if way == "import":
        run("export", "-f", original.store, "--cold-store", original.buckets[0].as_uri(), tmp_path / "export")
        run("import", tmp_path / "export", "-f", copy)
    elif way == "older backup":
        run("restore", shutil.copy(original.store, tmp_path / "backup"), "-f", copy)
    else:
        shutil.copy2(original.store, copy)
    if way == "older file":
        as_of_an_older_program(one_more_cold_run(tmp_path)[0])
    assert_only_reads(tmp_path, copy, scene, "names no owner" if way.startswith("older") else "belongs to another database")
    one_more_cold_run(tmp_path)


@pytest.mark.needs("postgres")
def test_a_failover_keeps_the_bucket_and_no_clone_gets_it(tmp_path):
    with ExitStack() as stack:
        stack.callback((primary := Postgres()).stop)
        stack.callback((standby := primary.standby()).stop)
        name = primary.create_database()
        url = f"postgres://postgres@127.0.0.1:{primary.port},127.0.0.1:{standby.port}/{name}"
        _, scene = one_more_cold_run(tmp_path, store=url)

        stack.callback((clone := primary.standby()).stop)
        clone.promote()
        primary.sql(f"CREATE DATABASE staging TEMPLATE {name}")
        for copy in (clone.url(name), url.replace(name, "staging")):
            assert_only_reads(tmp_path, copy, scene, "belongs to another database")

        with ColdServer(tmp_path, store=url) as server:
            primary.shut_down()
            standby.promote()
            eventually(lambda: finished(server.client), despite=(grpc.RpcError,))
            server.await_cold(2)
            server.stop()
        # The failed host leaves the URL.
        one_more_cold_run(tmp_path, store=standby.url(name))


def test_a_restored_database_adopts_the_bucket_and_purges_the_newer_packs(tmp_path):
    original, _ = one_more_cold_run(tmp_path)
    restored = shutil.copy(original.store, tmp_path / "restored.db")
    with ColdServer(tmp_path) as original, ColdServer(tmp_path, store=restored) as server:
        first, second = finished(original.client), finished(original.client)
        original.await_cold(3)
        assert "Nothing has changed" in server.run("cold", "adopt", "--dry-run")
        assert "owns its buckets now" in server.run("cold", "adopt", "--yes")
        assert "restored.db" in original.run("cold", "purge", "--yes", code=1)
        finished(server.client)
        server.await_cold(2)

        find = ["cold", "find", "--cold-store", server.buckets[0].as_uri()]
        said = server.run("cold", "purge", "--yes", code=2)
        assert "--unnamed" in said and "nothing to erase" not in said
        assert "Erased 1 run" in server.run("cold", "purge", "--workflow-id", first.id, "--yes")
        assert first.id not in run(*find) and second.id in run(*find)
        assert "Erased 1 run" in server.run("cold", "purge", "--unnamed", "--yes")
        assert len(server.packs()) == 2 and "unnamed" not in server.run("cold", "check")


def test_a_snapshot_in_the_same_place_is_betrayed_by_a_pack_of_any_namespace(tmp_path):
    original, _ = one_more_cold_run(tmp_path)
    snapshot = original.store.read_bytes()
    with ColdServer(tmp_path, "--namespace", "other") as server:
        server.client.namespace = "other"
        finished(server.client)
        server.await_cold(2)
        server.stop()
    original.store.write_bytes(snapshot)
    with ColdServer(tmp_path) as server:
        assert "Another copy" in server.run("cold", "purge", "--namespace", "default", "--yes", code=1)
    with ColdServer(tmp_path, "--cold-keep", "0s") as server:
        assert "Another copy" in server.run("cold", "purge", "--namespace", "default", "--yes", code=1)


@pytest.mark.parametrize("lost", ["all", "packs", "second bucket"])
def test_nothing_is_cut_while_a_bucket_may_be_the_wrong_one(lost, tmp_path):
    buckets = 2 if lost == "second bucket" else 1
    server, _ = one_more_cold_run(tmp_path, buckets=buckets)
    bucket = server.buckets[-1]
    away = (server.packs()[0].parents[1] if lost == "packs" else bucket).rename(tmp_path / "unmounted")
    before = content(bucket)
    with ColdServer(tmp_path, buckets=buckets) as server:
        finished(server.client)
        await_trouble(server, "may be another place")
        eventually(lambda: get("/api/v1/storage", address=server.http_address).json["coldStore"]["stalled"] != "0s", every=0.2)
        assert server.cold_runs() == 1 and content(bucket) == before
        if lost == "all":
            away.rename(bucket)
        else:
            server.run("cold", *(["adopt", "--yes"] if lost == "packs" else ["check", "--repair"]))
        server.await_cold(2)


def test_a_purge_reaches_a_bucket_that_has_missed_an_earlier_one(tmp_path):
    with ColdServer(tmp_path, cold=False) as server:
        gone, _ = finished(server.client), finished(server.client)
    with ColdServer(tmp_path, "--cold-keep", "0s", buckets=2) as server:
        server.await_cold(2)
        server.client("DeleteWorkflowExecution", workflow_execution=gone.execution())
        server.await_cold(1)
    for buckets in (1, 2):
        with ColdServer(tmp_path, "--cold-keep", "0s", buckets=buckets) as server:
            server.run("cold", "purge", "--workflow-id", gone.id, "--yes")
    assert gone.id not in run("cold", "find", "--cold-store", server.buckets[1].as_uri())
