"""Retention and the settings for archival, on both stores (docs/operate/retention.md)."""

import pytest
from client import HOUR, eventually, refused
from cold import SHORT_RETENTION, ColdServer, finished
from http_api import get, post
from scene import Scene

ENABLED, DISABLED = 2, 1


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


def test_a_shorter_retention_reaches_all_that_has_closed(tmp_path, store):
    with ColdServer(tmp_path, *SHORT_RETENTION, store=store, cold=False) as first:
        for _ in range(5):
            finished(first.client)
        end_an_activity(first.client)
        Scene(first.client).start()
        assert post("/e/key", {"name": "ordered", "data": {}}, address=first.http_address).status == 200
        # The retention of this namespace shows when the runs above are older than a second.
        first.client("RegisterNamespace", namespace="short", workflow_execution_retention_period={"seconds": 1})
        first.client.namespace = "short"
        finished(first.client)
        eventually(lambda: workflows(first) == 0)
        with first.restarted(*SHORT_RETENTION, cold=False) as server:
            assert workflows(server) == 6 and len(events(server)) == 1
            keep_for(server, 1)
            eventually(lambda: "deletes 6 closed runs" in server.log())
            eventually(lambda: workflows(server) == 1 and not events(server))
            eventually(lambda: server.client("CountActivityExecutions").count == 0)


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
        first.client("RegisterNamespace", namespace="short", workflow_execution_retention_period={"seconds": 1})
        with first.restarted(*SHORT_RETENTION, cold=False) as server:
            eventually(lambda: "archival is on, but this server has no --cold-store" in server.log())
            finished(server.client)
            server.client.namespace = "short"
            finished(server.client)
            eventually(lambda: workflows(server) == 0)
            server.client.namespace = "default"
            assert workflows(server) == 1
            configure(server, history_archival_state=DISABLED)
            eventually(lambda: workflows(server) == 0)


def test_a_start_warns_of_a_retention_that_was_shortened_before_it(tmp_path, store):
    # Archival without a cold store keeps the run over the restart, as an earlier version would.
    with ColdServer(tmp_path, store=store) as first:
        configure(first, history_archival_state=ENABLED)
        with first.restarted(*SHORT_RETENTION, cold=False) as second:
            finished(second.client)
            keep_for(second, 1)
            with second.restarted(*SHORT_RETENTION, cold=False) as server:
                eventually(lambda: "the retention was shortened before this start" in server.log())
                assert "runs=1" in server.log()
