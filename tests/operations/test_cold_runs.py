"""What clients and open runs get from a cold run: while the bucket works, while it hangs, and when it has lost a pack."""

import os
import time
from contextlib import contextmanager

import commands as c
import grpc
import history
import http_api
import nexus
import pytest
from client import (
    HOUR,
    Error,
    eventually,
    payload,
    payloads,
    refused,
    seconds,
    values_of,
)
from cold import ColdServer, finished, history_bytes
from deadlines import responsive
from scene import Scene, reset

NO_CACHE = ["--dynamic-config-value", "history.hostLevelCacheMaxSizeBytes=0"]
REUSE = "WORKFLOW_ID_REUSE_POLICY_"
# The seconds after which the server gives up a read of a bucket.
READ_TIME = 5
FUNCTION_RUN = "01ARZ3NDEKTSV4RRFFQ69G5FAV"


@pytest.fixture
def warm(tmp_path):
    """A server without a cold store."""
    with ColdServer(tmp_path, cold=False) as server:
        yield server


@contextmanager
def cooled(warm, count, *scenes):
    """The server after a restart, when so many runs are cold. The scenes call it from then on."""
    with warm.restarted(*NO_CACHE) as server:
        server.await_cold(count)
        for scene in scenes:
            scene.client = scene.call = server.client
        yield server


def hang(server):
    """Puts a pipe without a writer in place of each pack. Whoever opens it waits for ever."""
    for pack in server.packs():
        pack.unlink()
        os.mkfifo(pack)


def outcome(call):
    try:
        return str(call())
    except grpc.RpcError as error:
        refusal = Error(error)
        return refusal.code, refusal.message, str(refusal.details)


def web(server, method, path, body=None, **query):
    reply = http_api.request(method, path, body, address=server.http_address, **query)
    assert reply.status == 200, reply.text
    return reply.json if reply.text else None


def family(client):
    """A parent whose child has started, on the queue of its own scene."""
    parent, child = Scene(client), Scene(client)
    parent.begin(c.child(child.id, task_queue={"name": child.queue}, parent_close_policy="PARENT_CLOSE_POLICY_ABANDON"))
    child.run_id = history.attributes(parent.wait_for("ChildWorkflowExecutionStarted")).workflow_execution.run_id
    return parent, child


def test_clients_get_the_same_answers_while_the_bucket_hangs(warm):
    w = Scene(warm.client)
    w.begin(c.activity(), request_id="start")
    activity = w.poll_activity()
    w.signal(request_id="signal")
    task = w.poll()
    w.complete(task, c.complete("done"))
    calls = [
        lambda: w.start(request_id="start"),
        lambda: w.start(request_id="other", workflow_id_reuse_policy=REUSE + "REJECT_DUPLICATE"),
        lambda: w.start(request_id="other", workflow_id_reuse_policy=REUSE + "ALLOW_DUPLICATE_FAILED_ONLY"),
        lambda: w.signal_with_start(request_id="signal"),
        lambda: w.signal(request_id="signal"),
        lambda: w.signal(request_id="late"),
        w.cancel,
        w.terminate,
        lambda: w.complete(task, c.complete("again")),
        lambda: w.complete_activity(activity, "late"),
        lambda: w.heartbeat(activity),
    ]
    before = [outcome(call) for call in calls]
    with cooled(warm, 1, w) as server:
        hang(server)
        with responsive(server.client, seconds=1):
            reader = server.client.future("DescribeWorkflowExecution", execution=w.execution())
            assert [outcome(call) for call in calls] == before
            assert w.start().run_id != w.run_id
            w.step(c.timer())
            w.call("DeleteWorkflowExecution", workflow_execution=w.execution())
            has_waited = reader.done()
        assert not has_waited, "the calls above have waited for the reader"
        with refused("NOT_FOUND", detail="any"):
            w.describe(w.run_id)
        with refused("UNAVAILABLE", contains=server.buckets[0].name):
            reader.result()


def test_open_runs_do_not_wait_for_the_bucket(warm):
    gone = finished(warm.client)
    cold_parent, open_child = family(warm.client)
    cold_parent.step(c.complete())
    parent, cold_child = family(warm.client)
    parent.step()
    cold_child.step(c.complete("of the child"))
    parent.wait_for("ChildWorkflowExecutionCompleted")
    with cooled(warm, 3, open_child, parent) as server:
        hang(server)
        sender = Scene(server.client)
        again = c.child(gone.id, workflow_id_reuse_policy=REUSE + "REJECT_DUPLICATE")
        sender.begin(c.signal_external(gone.id), c.cancel_external(gone.id), again)
        sender.wait_for("SignalExternalWorkflowExecutionFailed")
        sender.wait_for("ExternalWorkflowExecutionCancelRequested")
        sender.wait_for("StartChildWorkflowExecutionFailed")

        # It becomes cold when its parent has taken the result.
        open_child.step(c.complete())
        server.await_cold(4)

        # The new run has not heard of the child's end, and asks.
        ended = parent.wait_for("ChildWorkflowExecutionCompleted", run_id=reset(parent, 9))
        assert values_of(history.attributes(ended).result) == ["of the child"]


def test_a_late_nexus_result_follows_the_pointer_and_reaches_a_reset(warm):
    caller, handler = Scene(warm.client), Scene(warm.client)
    caller.begin(nexus.schedule(nexus.endpoint(handler)))
    task = nexus.poll(handler)
    handler.start(completion_callbacks=[nexus.callback(task)])
    nexus.start(handler, task)
    caller.wait_for("NexusOperationStarted")
    caller.step(c.complete())
    events = history_bytes(caller)
    with cooled(warm, 1, caller, handler) as server:
        (pack,) = server.packs()
        kept = pack.read_bytes()
        hang(server)
        handler.step(c.complete("late"))
        server.await_cold(2)
        pack.unlink()
        pack.write_bytes(kept)
        assert history_bytes(caller) == events
        ended = caller.wait_for("NexusOperationCompleted", run_id=reset(caller, 9))
        assert history.attributes(ended).result.data == payload("late")["data"]


@pytest.mark.parametrize("fault", ["missing", "damaged"])
def test_a_lost_pack_is_named_and_blocks_nothing(warm, fault):
    w, other = finished(warm.client), finished(warm.client)
    events, described = history_bytes(w), w.describe()
    with cooled(warm, 2, w, other) as server:
        # The two runs need not share a pack.
        kept = {pack: pack.read_bytes() for pack in server.packs()}
        for pack, content in kept.items():
            if fault == "missing":
                pack.unlink()
            else:
                pack.write_bytes(bytes(byte ^ 1 for byte in content))
        result = {"execution": w.execution(), "history_event_filter_type": "HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT"}
        for read in (
            w.events,
            w.describe,
            w.query,
            lambda: reset(w, 4),
            lambda: w.call("GetWorkflowExecutionHistory", **result),
            lambda: w.call("GetWorkflowExecutionHistoryReverse", execution=w.execution()),
        ):
            code, message, _ = outcome(read)
            assert code == "DATA_LOSS" and any(pack.name in message for pack in kept)
        other.call("DeleteWorkflowExecution", workflow_execution=other.execution())
        server.await_cold(1)
        for pack, content in kept.items():
            pack.write_bytes(content)
        assert eventually(lambda: history_bytes(w), despite=(grpc.RpcError,)) == events
        assert w.describe() == described


def test_lists_do_without_a_bucket_that_hangs(warm):
    failed, running, scheduled = Scene(warm.client), Scene(warm.client), Scene(warm.client)
    failed.begin(c.fail("boom"))
    running.begin(c.timer())
    action = {"workflow_id": scheduled.id, "workflow_type": {"name": "T"}, "task_queue": {"name": scheduled.queue}}
    schedule = {"spec": {"interval": [{"interval": seconds(1000 * HOUR)}]}, "action": {"start_workflow": action}}
    now = {"trigger_immediately": {}}
    warm.client("CreateSchedule", schedule_id="s", request_id="r", schedule=schedule, initial_patch=now)
    scheduled.step(c.fail("boom"))
    asked = {"executions": [failed.execution(), running.execution()]}

    def summaries(server):
        return web(server, "POST", "/api/v1/namespaces/default/workflow-summaries", asked)["summaries"]

    before = summaries(warm)
    assert before[0]["detail"]
    with cooled(warm, 2) as server:
        hang(server)
        # The first call as JSON takes longer, because it decodes the API's descriptors.
        web(server, "GET", "/api/v1/system-info")
        with responsive(server.client, seconds=1):
            began = time.monotonic()
            assert summaries(server) == [{}, before[1]]
            assert "SCHEDULE_ACTION_FAILS" in str(web(server, "GET", "/api/v1/namespaces/default/schedules/s/why"))
            took = time.monotonic() - began
        assert took < READ_TIME


def test_a_standalone_activity_becomes_cold(warm):
    w = Scene(warm.client)
    start = {
        "activity_id": "a",
        "activity_type": {"name": "A"},
        "task_queue": {"name": w.queue},
        "start_to_close_timeout": seconds(HOUR),
        "input": payloads("in"),
    }
    w.call("StartActivityExecution", request_id="first", **start)
    task = w.poll_activity()
    w.complete_activity(task, "out")
    calls = [
        lambda: w.call("StartActivityExecution", request_id="first", **start),
        lambda: w.complete_activity(task, "again"),
        lambda: w.call("DescribeActivityExecution", activity_id="a", include_input=True, include_outcome=True),
        lambda: w.call("PollActivityExecution", activity_id="a"),
    ]
    before = [outcome(call) for call in calls]
    with cooled(warm, 1, w):
        assert [outcome(call) for call in calls] == before


def test_a_cold_function_run_is_described_and_takes_metadata(warm):
    request = {"domain": "http://127.0.0.1:1", "method": "GET", "path": "/a"}
    checkpoint = {"run_id": FUNCTION_RUN, "event": {"name": "http/run.started", "data": request}, "steps": []}
    web(warm, "POST", "/v1/checkpoint", checkpoint)
    path = f"/api/v1/namespaces/default/function-runs/{FUNCTION_RUN}"
    web(warm, "POST", f"{path}/cancel", {})
    before = web(warm, "GET", path)
    with cooled(warm, 1) as server:
        assert web(server, "GET", path) == before
        note = {"metadata": [{"kind": "userland.note", "op": "merge", "values": {"late": True}}]}
        web(server, "POST", f"/v1/runs/{FUNCTION_RUN}/metadata", note)
        assert "userland.note" in str(web(server, "GET", path))
