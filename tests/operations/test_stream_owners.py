"""Streams go with their owners, down to the rows; their limits, roles and audit entries (docs/internals/streams.md)."""

import json
import sqlite3
from contextlib import closing

import pytest
from client import HOUR, eventually
from cold import SHORT_RETENTION, ColdServer
from http_api import post
from own_service import own
from scene import Scene
from scraping import reaches
from stream_calls import WAIT, Stream

FUNCTION_RUN = "01ARZ3NDEKTSV4RRFFQ69G5FAV"
SETTINGS = {"keepAfterJob": '"5s"', "maxAppends": 3, "maxSize": 100, "maxProducers": 1, "maxPerOwner": 2}


@pytest.fixture(params=["sqlite", "postgres"])
def server(request, tmp_path):
    """`count` gives the number in an SQL query."""
    flags = [flag for name, value in SETTINGS.items() for flag in ("--dynamic-config-value", f"streams.{name}={value}")]
    postgres = request.getfixturevalue("postgres") if request.param == "postgres" else None
    database = postgres and postgres.create_database()
    with ColdServer(tmp_path, *SHORT_RETENTION, *flags, store=postgres and postgres.url(database), cold=False) as server:

        def count(query):
            if postgres:
                return int(postgres.sql(query.replace("FROM ", "FROM steadfast."), database))
            with closing(sqlite3.connect(f"file:{server.store}?mode=ro", uri=True)) as connection:
                return connection.execute(query).fetchone()[0]

        server.count = count
        yield server


def await_streams(server, count):
    eventually(lambda: server.count("SELECT count(*) FROM executions WHERE kind = 8") == count)


def job(server, path, **body):
    reply = post(f"/jobs/v1/default/q/{path}", body, address=server.http_address)
    assert reply.status == 200, reply.text
    return reply.json


def of_job(server, job_id, **options):
    job(server, "add", id=job_id, **options)
    return Stream(server.client, job_queue="q", job_id=job_id).create("a")


def finish_job(server, job_id):
    job(server, "take", token="t")
    job(server, "complete", id=job_id, token="t")


def of_workflow(server):
    w = Scene(server.client)
    w.start()
    return w, Stream(server.client, workflow_id=w.id).create("a")


def of_activity(server):
    fields = {"activity_type": {"name": "A"}, "task_queue": {"name": "q"}, "start_to_close_timeout": {"seconds": HOUR}}
    server.client("StartActivityExecution", activity_id="a", request_id="start", **fields)
    return Stream(server.client, activity_id="a").create("a")


def of_function_run(server):
    request = {"domain": "http://127.0.0.1:1", "method": "GET", "path": "/a"}
    checkpoint = {"run_id": FUNCTION_RUN, "event": {"name": "http/run.started", "data": request}, "steps": []}
    reply = post("/v1/checkpoint", checkpoint, address=server.http_address)
    assert reply.status == 200, reply.text
    return Stream(server.client, function_run_id=FUNCTION_RUN).create("a")


def test_streams_close_with_their_owners_and_go_after_the_retention(server):
    server.client("UpdateNamespace", config={"workflow_execution_retention_ttl": {"seconds": 5}})
    w, stream = of_workflow(server)
    streams = [stream, of_activity(server), of_function_run(server)]
    readers = [stream.future("ReadStream", offset="now", wait=WAIT) for stream in streams]
    Stream(server.client).create("without an owner")
    w.terminate()
    server.client("TerminateActivityExecution", activity_id="a", request_id="end")
    assert own("CancelFunctionRun", {}, function_run_id=FUNCTION_RUN, address=server.http_address).status == 200
    assert [reader.result().closed for reader in readers] == [True] * 3
    await_streams(server, 0)


def test_streams_go_when_their_owners_are_deleted(server):
    (w, stream), _ = of_workflow(server), of_activity(server)
    await_streams(server, 2)
    server.client("DeleteWorkflowExecution", workflow_execution=w.execution())
    server.client("DeleteActivityExecution", activity_id="a")
    eventually(lambda: server.count("SELECT count(*) FROM journal") == 0, timeout=12)
    await_streams(server, 0)
    with stream.refused("NOT_FOUND", "NO_OWNER"):
        stream.texts()


def test_streams_go_when_their_jobs_are_removed(server):
    stream = of_job(server, "cleaned")
    reader = stream.future("ReadStream", offset="now", wait=WAIT)
    finish_job(server, "cleaned")
    assert reader.result().closed
    with stream.refused("FAILED_PRECONDITION", "CLOSED", "owner has ended"):
        stream.append("late")
    of_job(server, "removed")
    of_job(server, "obliterated")
    job(server, "pause")
    operations = [("clean", {"state": "completed"}), ("remove", {"id": "removed"}), ("obliterate", {})]
    for left, (path, body) in zip([2, 1, 0], operations, strict=True):
        job(server, path, **body)
        await_streams(server, left)


def test_a_reader_finishes_the_stream_of_a_job_that_removes_itself(server):
    stream = of_job(server, "j", keepCompleted={"count": 0})
    finish_job(server, "j")
    page = stream("ReadStream")
    assert (len(page.entries), page.closed) == (1, True)
    await_streams(server, 0)


def test_a_later_job_with_the_same_id_has_new_streams(server):
    stream = of_job(server, "j", keepCompleted={"count": 0})
    offset = stream.append("b").end_offset
    finish_job(server, "j")
    assert of_job(server, "j").texts() == ["a"]
    with stream.refused("OUT_OF_RANGE", "OFFSET_GONE"):
        stream.texts(offset=offset)
    await_streams(server, 1)


def test_streams_go_with_their_namespace(server):
    server.client("RegisterNamespace", namespace="other", workflow_execution_retention_period={"seconds": HOUR})
    server.client.namespace = "other"
    of_workflow(server)
    Stream(server.client).create("a")
    await_streams(server, 2)
    server.client("DeleteNamespace")
    eventually(lambda: server.count("SELECT count(*) FROM journal") == 0)


def test_each_limit_names_its_setting_and_a_full_stream_can_be_closed(server):
    _, stream = of_workflow(server)
    stream.append("b", producer={"id": "p"})
    with stream.refused("FAILED_PRECONDITION", "FULL", "streams.maxProducers"):
        stream.append("x", producer={"id": "q"})
    with stream.refused("FAILED_PRECONDITION", "FULL", "streams.maxSize"):
        stream.append("x" * 100)
    stream.append("c")
    with stream.refused("FAILED_PRECONDITION", "FULL", "streams.maxAppends"):
        stream.append("x")
    assert stream.append(close=True).closed and stream.texts() == ["a", "b", "c"]
    Stream(server.client, **{**stream.address, "name": "second"}).create()
    with stream.refused("FAILED_PRECONDITION", "FULL", "streams.maxPerOwner"):
        Stream(server.client, **{**stream.address, "name": "third"}).create()
    reaches(server, 3, "steadfast_stream_appends_total")


def test_roles_and_audit_entries(ours):
    reader, worker, writer = (ours.create_key(f"{ours.namespace}:{role}") for role in ("read", "worker", "write"))

    def call(caller, rpc, **body):
        if rpc == "ReadStream":
            return caller.rpc(rpc, namespace=ours.namespace, **{"stream.name": "s"})
        return caller.rpc(rpc, {"stream": {"name": "s"}, **body}, namespace=ours.namespace)

    assert [call(caller, "CreateStream").status for caller in (reader, worker, writer)] == [403, 200, 200]
    assert [call(caller, "AppendStream", close=True).status for caller in (reader, worker, writer)] == [403, 200, 200]
    assert [call(caller, "ReadStream").status for caller in (reader, worker, writer)] == [200] * 3
    token = call(reader, "CreateStreamToken", ttl="60s").json["token"]
    assert [call(caller, "DeleteStream").status for caller in (reader, worker, writer)] == [403, 403, 200]
    entries = ours.rpc("ListAuditEntries", namespace=ours.namespace).json["entries"]
    done = [it["action"] for it in entries if it.get("subject") == "Stream named/s" and it["principal"] == writer.principal]
    assert done == ["DeleteStream"]
    assert any(it["action"] == "CreateStreamToken" for it in entries) and token not in json.dumps(entries)
