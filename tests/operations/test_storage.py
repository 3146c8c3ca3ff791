"""The report on the storage, its alerts and its metrics (docs/operate/storage.md). The rule of the forecast has unit tests."""

import json
import os
import signal
import sqlite3
import struct
import time
from contextlib import ExitStack, closing

import own_server
import pytest
from client import eventually, payloads
from cold import ColdServer, finished, run
from http_api import request
from nodes import on_duty
from receivers import Webhook
from scene import Scene
from scraping import Scrape, reaches
from test_metrics import dashboard_queries, metrics_in
from troubles import jobs, post, send_to_new_function

QUICK = ["--alert-after", "200ms", "--alert-disk-free", "0"]
LARGE = 200_000


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def hook(stack):
    return stack.enter_context(closing(Webhook()))


def report(server):
    reply = request("GET", "/api/v1/storage", address=server.http_address)
    assert reply.status == 200, reply.text
    return reply.json


def status(server, *more, code=0):
    return json.loads(run("status", "-o", "json", "--address", server.address, *more, code=code))


def kinds(server):
    """The count and the bytes of each kind in the namespace `default`."""
    found = [it for it in status(server)["storage"]["namespaces"] if it["namespace"] == "default"]
    return {it["kind"]: (it["count"], it["bytes"]) for usage in found for it in usage["kinds"]}


def noise():
    return os.urandom(LARGE // 2).hex()


def counts_each_kind(server, client):
    Scene(client).start(input=payloads(noise()))
    for _ in range(2):
        finished(client, input=payloads(noise()))
    jobs(server, "mail", "addMany", jobs=[{"data": os.urandom(500).hex()} for _ in range(100)])
    send_to_new_function(server, f"http://127.0.0.1:{own_server.free_port()}/")
    post(server, "/e/any", [{"name": "other"}] * 4)

    def counted():
        found = kinds(server)
        wanted = {"open-workflows": 1, "closed-workflows": 2, "jobs": 100, "events": 5, "function-runs": 1}
        assert {kind: count for kind, (count, _) in found.items() if kind in wanted} == wanted
        return found

    found = eventually(counted, every=0.3)
    # Each input is stored once, and hex digits are compressed to half.
    assert LARGE < found["closed-workflows"][1] < 1.2 * LARGE
    assert 100_000 < found["jobs"][1] < 200_000
    assert "isEstimate" not in json.dumps(report(server))


@pytest.mark.parametrize("store", ["memory", "sqlite"])
def test_the_report_counts_each_kind(store, stack, tmp_path):
    server = own_server.Server("--headless", *(["--in-memory"] if store == "memory" else ["-f", str(tmp_path / "a.db")]))
    stack.callback(server.kill)
    counts_each_kind(server, server.client)
    text = run("status", "--address", server.address)
    assert "closed workflows 21" in text and ("room for" in text) == (store == "sqlite"), text


def test_a_user_of_one_namespace_sees_only_that(secured, ours, theirs):
    for caller in (ours, theirs):
        Scene(caller).start()
    reader = secured.admin.create_key(f"{ours.namespace}:read")
    own = eventually(lambda: (it := reader.own("GET", f"namespaces/{ours.namespace}/storage"))["namespaces"][0].get("kinds") and it or None)
    assert own.keys() == {"namespaces", "measureTime", "gracePeriod"} and [it["namespace"] for it in own["namespaces"]] == [ours.namespace]
    for path in ("storage", f"namespaces/{theirs.namespace}/storage"):
        assert reader.http("GET", f"/api/v1/{path}").status == 403
    assert reader.rpc("DescribeStorage", namespace=theirs.namespace).status == 403
    said = reader.run("status", "-n", ours.namespace, "-o", "json").stdout
    assert json.loads(said)["storage"]["databaseBytes"] is None and theirs.namespace not in said
    assert secured.admin.http("GET", "/api/v1/storage", retention="1s").status == 400


def trend_in(file):
    with closing(sqlite3.connect(f"{file.as_uri()}?mode=ro", uri=True)) as database:
        return database.execute("SELECT value FROM meta WHERE key = 'storage/trend'").fetchone()


def test_a_week_of_growth_is_an_alert_until_there_is_room(stack, hook, tmp_path):
    server = stack.enter_context(ColdServer(tmp_path, cold=False))
    assert status(server)["storage"]["outlook"] == "too-early" and trend_in(server.store) is None
    Scene(server.client).start(input=payloads(noise()))
    eventually(lambda: trend_in(server.store), every=0.5)
    used = int(report(server)["growth"]["samples"][-1]["used"])
    server.stop()
    # It has grown from nothing to its size in the last week.
    hours = 7 * 24
    samples = (struct.pack(">qQ", time.time_ns() - (hours - hour) * 3600 * 10**9, used * hour // hours) for hour in range(hours))
    with closing(sqlite3.connect(server.store)) as database, database:
        database.execute("UPDATE meta SET value = ? WHERE key = 'storage/trend'", [b"".join(samples)])

    flags = [*QUICK, "--alert-webhook", hook.url, "--alert-ignore", "NoWorker", "--ui-url", "http://ui.example"]
    server = stack.enter_context(ColdServer(tmp_path, *flags, "--database-disk-size", f"{used * 3 // 2000}kB", cold=False))
    alert = hook.wait_for("DiskFillsUp")
    assert alert["summary"].startswith("The disk is full in about 3 days") and "In the last 6 days" in alert["detail"]
    assert alert["url"].endswith("/storage") and alert["runbookUrl"].endswith("/runbooks/full-disk")
    said = status(server, "--check", code=2)
    assert "DiskFillsUp" in [it["reason"] for it in said["problems"]] and 3 < said["storage"]["daysUntilFull"] < 4
    assert 3 < Scrape(server)("steadfast_disk_full_in_seconds") / 86400 < 4

    stack.enter_context(server.restarted(*flags, "--database-disk-size", "60MB", cold=False))
    hook.wait_for("DiskFillsUp", "resolved")


def test_a_bucket_that_is_gone_and_a_damaged_pack_are_alerts_with_an_end(stack, hook, tmp_path):
    server = stack.enter_context(ColdServer(tmp_path, *QUICK, "--alert-webhook", hook.url))
    finished(server.client, input=payloads(noise()))
    server.await_cold(1)
    scrape = reaches(server, 1, "steadfast_cold_packs", namespace="default", purpose="cold_runs")
    [pack], [bucket] = server.packs(), server.buckets
    assert scrape("steadfast_cold_bytes") == pack.stat().st_size
    eventually(lambda: kinds(server)["closed-workflows"][1] < 1500 or None, every=0.3)
    named = {name for query in dashboard_queries() for name in metrics_in(query) if name.startswith("steadfast_cold_")}
    assert named and [name for name in named if scrape(name) is None] == []

    bucket.rename(away := tmp_path / "away")
    finished(server.client)
    alert = hook.wait_for("BucketFails")
    assert bucket.as_uri() in alert["summary"] and "does not exist" in alert["detail"]
    assert Scrape(server)("steadfast_cold_bucket_up") == 0
    assert "does not exist" in status(server, "--check", code=2)["storage"]["coldStore"]["buckets"][0]["error"]
    away.rename(bucket)
    hook.wait_for("BucketFails", "resolved")

    sound = pack.read_bytes()
    pack.write_bytes(sound[:-1000])
    server.run("cold", "check", code=2)
    alert = hook.wait_for("PackUnreadable")
    assert alert["severity"] == "error" and pack.name in alert["detail"]
    pack.write_bytes(sound)
    server.run("cold", "check")
    hook.wait_for("PackUnreadable", "resolved")


def test_each_node_of_a_cluster_gives_the_whole_report(cluster, hook, tmp_path):
    # Each node reaches the bucket through its own working folder, so one of them can lose it.
    (bucket := tmp_path / "bucket").mkdir()
    flags = {"--cold-store": "file:///proc/self/cwd/bucket", "--cold-after": "1h", "--database-disk-size": "1GB"}
    flags |= {"--alert-after": "200ms", "--alert-webhook": hook.url}
    links = {}
    for name in "ab":
        (folder := tmp_path / name).mkdir()
        (folder / "bucket").symlink_to(bucket)
        links[cluster.add(flags, cwd=folder)] = folder / "bucket"
    for node in links:
        node.await_readiness()
    cluster.await_shares(32, 32)
    leader = on_duty(list(links))
    [other] = set(links) - {leader}
    counts_each_kind(other, other.client())
    database = report(other)["database"]
    assert database["isReusableEstimate"] and int(database["room"]) == 10**9 - int(database["size"])
    assert Scrape(other)("steadfast_stored_bytes") is None
    eventually(lambda: len(report(other)["growth"]["samples"]) > 1 or None, every=0.5)

    link = links[other]
    link.unlink()
    other.restart(signal.SIGTERM)
    nodes = request("GET", "/api/v1/nodes", address=other.http_address).json["nodes"]
    [name] = [node["name"] for node in nodes if node.get("isThisNode")]
    assert hook.wait_for("BucketFails")["detail"].endswith(f"Reported by {name}.")

    def trouble():
        # A report leaves out a node that is slow to answer.
        [bucket_of_all] = report(leader)["coldStore"]["buckets"]
        return bucket_of_all.get("trouble")

    assert eventually(trouble, every=0.3)["node"] == name
    link.symlink_to(bucket)
    hook.wait_for("BucketFails", "resolved")
