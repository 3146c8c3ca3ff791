"""Retention and the settings for archival, on both stores (docs/operate/storage.md)."""

import json
import re
import sqlite3
import struct
import time
from contextlib import closing

import pytest
from client import HOUR, Client, eventually, refused
from cold import LOW_MINIMUM, SHORT_RETENTION, ColdServer, finished
from http_api import get, post
from own_server import Server
from receivers import Webhook
from scene import Scene
from stream_calls import Stream

ENABLED, DISABLED = 2, 1
DAY_NS = 24 * HOUR * 10**9


@pytest.fixture(params=["sqlite", "postgres"])
def store(request):
    if request.param == "sqlite":
        return None
    postgres = request.getfixturevalue("postgres")
    return postgres.url(postgres.create_database())


def configure(server, **config):
    return server.client("UpdateNamespace", config=config).config


def keep_for(server, seconds):
    configure(server, workflow_execution_retention_ttl={"seconds": seconds})


def workflows(server):
    return server.client("CountWorkflowExecutions").count


def end_an_activity(client):
    fields = {"activity_type": {"name": "A"}, "task_queue": {"name": "q"}, "start_to_close_timeout": {"seconds": HOUR}}
    client("StartActivityExecution", activity_id="a", request_id="start", **fields)
    client("TerminateActivityExecution", activity_id="a", request_id="end")


def events(server):
    return get("/v1/events", address=server.http_address).json["data"]


def waiting(server):
    problems = get("/api/v1/storage", address=server.http_address, skipNamespaces="true").json.get("problems", [])
    return [f"{it['summary']} {it['advice']}" for it in problems if it["reason"] == "RetentionShortened"]


def assert_expiry_leaves(server, count):
    """When the run of another namespace is gone, expiry has passed all that closed before it."""
    client = Client(server.address, f"short-{time.time_ns()}")
    client("RegisterNamespace", workflow_execution_retention_period={"seconds": 1})
    finished(client)
    eventually(lambda: client("CountWorkflowExecutions").count == 0)
    assert workflows(server) == count


def edit(server, statement, *values):
    with closing(sqlite3.connect(server.store)) as database, database:
        assert database.execute(statement, values).rowcount


def set_stored_clock(server, days_ago):
    """As if the server had stopped then, with a clock that was never in doubt."""
    then = time.time_ns() - days_ago * DAY_NS
    edit(server, "UPDATE meta SET value = ? WHERE key = 'clock'", struct.pack("<BqBq", 9, then, 17, then))


def test_a_shorter_retention_waits_and_then_reaches_all_that_has_closed(tmp_path, store):
    with ColdServer(tmp_path, *LOW_MINIMUM, store=store, cold=False) as first:
        for _ in range(4):
            finished(first.client)
        end_an_activity(first.client)
        Scene(first.client).start()
        stream = Stream(first.client).create("a")
        assert post("/e/key", {"name": "ordered", "data": {}}, address=first.http_address).status == 200
        keep_for(first, 1)
        finished(first.client)
        assert first.client("DescribeNamespace").config.workflow_execution_retention_ttl.seconds == 1
        assert_expiry_leaves(first, 6)
        assert len(events(first)) == 1 and stream.texts() == ["a"]
        with first.restarted(*LOW_MINIMUM, cold=False) as second:
            eventually(lambda: "a shorter retention waits" in second.log() and "runs=6" in second.log())
            assert_expiry_leaves(second, 6)
            with second.restarted("--dynamic-config-value", "retention.gracePeriod=5", cold=False) as server:
                eventually(lambda: workflows(server) == 1 and not events(server))
                eventually(lambda: server.client("CountActivityExecutions").count == 0)
                assert not waiting(server)


def test_a_shorter_retention_is_an_alert_until_the_old_one_is_back(tmp_path):
    with closing(Webhook()) as hook, ColdServer(tmp_path, "--alert-webhook", hook.url, "--alert-after", "1s", cold=False) as server:
        keep_for(server, 2 * HOUR)
        assert not waiting(server), "an empty namespace has nothing to lose"
        finished(server.client)
        assert "3 min is below the server's minimum" in server.run("retention", "set", "3m", code=1)
        assert "shortened from 2 h" in server.run("retention", "set", "1h")
        assert "namespace default that are older than 1 h" in hook.wait_for("RetentionShortened")["summary"]
        assert "runbook shorter-retention" in server.run("status", "--check", code=2)
        keep_for(server, 2 * HOUR)
        hook.wait_for("RetentionShortened", "resolved")
        assert "nothing to undo" in server.run("retention", "undo", code=1)


def test_a_flag_applies_a_retention_at_once_but_asks(tmp_path):
    with ColdServer(tmp_path, *LOW_MINIMUM, cold=False) as server:
        finished(server.client)
        assert "pass --yes" in server.run("retention", "set", "1s", "--now", code=1)
        assert json.loads(server.run("retention", "show", "-o", "json"))["retentionSeconds"] == 24 * HOUR
        server.run("retention", "set", "1s", "--now", "--yes")
        eventually(lambda: workflows(server) == 0)


def test_the_minimum_is_an_hour_by_default(tmp_path):
    with ColdServer(tmp_path, cold=False) as server, refused("INVALID_ARGUMENT", contains="valid retention"):
        keep_for(server, HOUR - 1)


def test_the_settings_for_archival_are_kept_and_checked(tmp_path):
    with ColdServer(tmp_path) as server:
        ours = server.buckets[0].as_uri()
        with refused("INVALID_ARGUMENT", contains=ours):
            configure(server, history_archival_state=ENABLED, history_archival_uri="s3://elsewhere/archive")
        fields = {"workflow_execution_retention_period": {"seconds": HOUR}, "data": {"team": "a"}}
        server.client("RegisterNamespace", namespace="books", visibility_archival_state=ENABLED, **fields)
        server.client.namespace = "books"
        described = server.client("DescribeNamespace")
        config = described.config
        assert dict(described.namespace_info.data) == {"team": "a"}
        assert (config.history_archival_state, config.history_archival_uri) == (DISABLED, "")
        assert (config.visibility_archival_state, config.visibility_archival_uri) == (ENABLED, ours)
        assert server.client("UpdateNamespace", config=config).config == config
        config = configure(server, history_archival_state=ENABLED, visibility_archival_state=DISABLED)
        assert (config.history_archival_state, config.history_archival_uri) == (ENABLED, ours)
        assert (config.visibility_archival_state, config.visibility_archival_uri) == (DISABLED, ours)


def test_without_its_cold_store_a_server_keeps_what_it_must_archive(tmp_path, store):
    with ColdServer(tmp_path, *SHORT_RETENTION, store=store) as first:
        configure(first, history_archival_state=ENABLED, workflow_execution_retention_ttl={"seconds": 1})
        with first.restarted(*LOW_MINIMUM, cold=False) as server:
            eventually(lambda: "archival is on, but this server has no --cold-store" in server.log())
            finished(server.client)
            assert_expiry_leaves(server, 1)
            configure(server, history_archival_state=DISABLED)
            assert_expiry_leaves(server, 1)
            assert "Archival was switched off" in waiting(server)[0]
            server.run("retention", "undo")
            assert server.client("DescribeNamespace").config.history_archival_state == ENABLED
            configure(server, history_archival_state=DISABLED)
            server.run("retention", "apply", "--yes")
            eventually(lambda: workflows(server) == 0)


def with_old_run(folder, closed_days_ago, kept_days):
    """A stopped server with a retention of a day, and a run that has closed under one of `kept_days`."""
    with ColdServer(folder, cold=False) as server:
        finished(server.client)
        server.stop()
    closed = time.time_ns() - closed_days_ago * DAY_NS
    edit(server, "UPDATE executions SET close_time = ?, wake_at = ?", closed, closed + kept_days * DAY_NS)
    return server


def test_a_retention_that_an_earlier_release_has_shortened_waits_once(tmp_path):
    set_stored_clock(with_old_run(tmp_path, closed_days_ago=5, kept_days=90), days_ago=0)
    with ColdServer(tmp_path, cold=False) as server:
        assert "the retention is 90 days" in eventually(lambda: waiting(server) or None)[0]
        assert workflows(server) == 1
        server.run("retention", "apply", "--yes")
        eventually(lambda: workflows(server) == 0)


def test_what_a_long_jump_of_the_clock_makes_overdue_waits(tmp_path):
    set_stored_clock(with_old_run(tmp_path, closed_days_ago=40, kept_days=1), days_ago=40)
    with ColdServer(tmp_path, cold=False) as server:
        assert "jump of the clock" in eventually(lambda: waiting(server) or None)[0]
        assert json.loads(server.run("retention", "undo", "-o", "json"))["retentionSeconds"] > 40.9 * 24 * HOUR
        assert workflows(server) == 1


def test_a_grace_period_that_has_run_out_in_a_stop_begins_again(tmp_path):
    with ColdServer(tmp_path, cold=False) as first:
        finished(first.client)
        keep_for(first, HOUR)
        since = json.loads(first.run("retention", "show", "-o", "json"))["waitsSince"]
        first.stop()
    set_stored_clock(first, days_ago=2)
    with closing(sqlite3.connect(first.store)) as database:
        ((key, record),) = database.execute("SELECT key, value FROM registry WHERE instr(value, CAST('grace/runs' AS BLOB))")
    record = re.sub(rb"\d{19}(?= 86400)", lambda it: b"%d" % (int(it[0]) - 2 * DAY_NS), record)
    edit(first, "UPDATE registry SET value = ? WHERE key = ?", record, key)
    with ColdServer(tmp_path, cold=False) as server:
        eventually(lambda: json.loads(server.run("retention", "show", "-o", "json"))["waitsSince"] > since)
        assert waiting(server)[0].startswith("In 23 h")


def test_what_was_due_before_a_stop_does_not_wait_for_the_clock(tmp_path):
    set_stored_clock(with_old_run(tmp_path, closed_days_ago=5, kept_days=1), days_ago=2)
    with ColdServer(tmp_path, cold=False) as server:
        eventually(lambda: workflows(server) == 0)


@pytest.mark.parametrize("is_upgrade", [False, True])
def test_a_shorter_retention_of_the_audit_log_waits(tmp_path, is_upgrade):
    with ColdServer(tmp_path, "--audit", cold=False) as first:
        eventually(lambda: "400 days" in first.run("retention", "undo", "--audit-log", code=1))
        keep_for(first, 48 * HOUR)
        first.stop()
    edit(first, "UPDATE audit SET time = time - ?", 30 * DAY_NS)
    set_stored_clock(first, days_ago=0)
    if is_upgrade:
        edit(first, "DELETE FROM registry WHERE instr(value, CAST('audit-retention' AS BLOB))")
    with ColdServer(tmp_path, "--audit", "--audit-retention", "4d", cold=False) as server:
        assert "audit log that are older than 4 days" in eventually(lambda: waiting(server) or None)[0]
        assert "UpdateNamespace" in server.run("audit")
        server.run("retention", "apply", "--audit-log", "--yes")
        eventually(lambda: "UpdateNamespace" not in server.run("audit"))


def test_the_admin_of_a_namespace_cannot_end_the_grace_period_of_the_audit_log(ours):
    assert ours.http("POST", "/api/v1/end-grace-period", {"auditLog": True, "apply": True}).status == 403
    assert ours.rpc("EndGracePeriod", {"auditLog": True}, namespace=ours.namespace).status == 400


def test_only_a_retention_that_nobody_has_set_keeps_failures_longer(tmp_path):
    def days(server, namespace="default"):
        report = get(f"/api/v1/namespaces/{namespace}/storage", address=server.http_address).json
        return int(report.get("failureRetention", "0s")[:-1]) // (24 * HOUR)

    with Server("-f", str(tmp_path / "db"), "--namespace", "other") as server:
        Client(server.address, "registered")("RegisterNamespace", workflow_execution_retention_period={"seconds": 24 * HOUR})
        keep_for(server, 24 * HOUR)
    with Server("-f", str(tmp_path / "db"), "--namespace", "other", "--namespace", "registered") as server:
        assert [days(server, name) for name in ["default", "other", "registered"]] == [0, 14, 0]
