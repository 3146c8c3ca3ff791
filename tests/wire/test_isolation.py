"""All calls find a run only if the namespace and the workflow id are also right."""

import uuid

import commands as c
import grpc
import pytest
from client import HOUR, Client, eventually, seconds
from run_calls import ACTIVITY_CALLS, LEFT_OUT, METHODS, OPERATION_CALLS, WORKFLOW_CALLS, reached
from scene import Scene


def test_no_call_that_names_a_run_is_left_out():
    def names_a_run(method):
        fields = method.input_type.fields_by_name
        return {"run_id", "execution", "workflow_execution", "update_ref"} & set(fields)

    known = {*WORKFLOW_CALLS, *ACTIVITY_CALLS, *OPERATION_CALLS, *LEFT_OUT}
    assert {name for name, method in METHODS.items() if names_a_run(method)} == known


@pytest.fixture(scope="module")
def stranger():
    name = f"stranger-{uuid.uuid4().hex[:8]}"
    return new_namespace(Client(namespace=name))


def new_namespace(client):
    client("RegisterNamespace", workflow_execution_retention_period=seconds(86400))

    def known():
        try:
            return client("CountWorkflowExecutions")
        except grpc.RpcError:
            return None

    eventually(known)
    return client


def check(owner, stranger, scenes):
    """Checks that no call reaches these runs by their run ids alone, and that their histories do not change."""
    before = [scene.events() for scene in scenes]
    for scene in scenes:
        for client, id_ in ((stranger, scene.id), (owner, scene.id + "x")):
            assert reached(client, WORKFLOW_CALLS, id_, scene.run_id) == {}
        # A call for another kind of execution does not find the run, either.
        for calls in (ACTIVITY_CALLS, OPERATION_CALLS):
            assert reached(owner, calls, scene.id, scene.run_id) == {}
    assert [scene.events() for scene in scenes] == before


def begin(client, number):
    """Starts an open or a closed workflow. The test needs many of them, so that all shards have some."""
    scene = Scene(client)
    scene.begin(c.activity("a") if number % 2 else c.complete("secret"))
    return scene


@pytest.mark.ours
def test_a_run_id_alone_is_not_enough(client, stranger):
    scenes = [begin(client, number) for number in range(6)]
    check(client, stranger, scenes)
    for scene in scenes[1::2]:
        scene.complete_activity(scene.poll_activity())
        scene.step(c.complete())
        scene.close()


@pytest.mark.ours
def test_a_standalone_activity_is_not_reached_either(client, stranger):
    id_ = f"job-{uuid.uuid4().hex[:12]}"
    run_id = client(
        "StartActivityExecution",
        activity_id=id_,
        activity_type={"name": "A"},
        task_queue={"name": id_},
        start_to_close_timeout=seconds(HOUR),
    ).run_id
    assert reached(stranger, ACTIVITY_CALLS, id_, run_id) == {}
    assert reached(client, ACTIVITY_CALLS, id_ + "x", run_id) == {}
    assert reached(client, WORKFLOW_CALLS, id_, run_id) == {}
    assert client("DescribeActivityExecution", activity_id=id_).info.run_id == run_id


@pytest.mark.ours
def test_page_tokens_cannot_read_other_runs(client, stranger, w):
    w.begin(c.complete("secret"))
    for name in ("GetWorkflowExecutionHistory", "GetWorkflowExecutionHistoryReverse"):
        page = client(name, execution=w.execution(), maximum_page_size=1)
        assert page.next_page_token
        for caller, id_ in ((stranger, w.id), (client, w.id + "x")):
            with pytest.raises(grpc.RpcError) as refused:
                caller(name, execution={"workflow_id": id_}, next_page_token=page.next_page_token)
            assert refused.value.code() == grpc.StatusCode.INVALID_ARGUMENT


@pytest.mark.ours
def test_a_task_token_with_another_id_is_refused(w):
    w.begin(c.activity("a"))
    activity = w.poll_activity().task_token
    w.signal()
    task = w.poll().task_token
    other = w.id[::-1].encode()
    for name, token in (
        ("RespondActivityTaskCompleted", activity),
        ("RecordActivityTaskHeartbeat", activity),
        ("RespondWorkflowTaskCompleted", task),
        ("RespondWorkflowTaskFailed", task),
    ):
        assert w.id.encode() in token
        with pytest.raises(grpc.RpcError) as refused:
            w.call(name, task_token=token.replace(w.id.encode(), other))
        assert refused.value.code() == grpc.StatusCode.NOT_FOUND, name


def test_commands_reach_no_run_under_another_id(w, w2):
    w2.start()
    w.begin(
        c.signal_external(w2.id + "x", run_id=w2.run_id),
        c.cancel_external(w2.id + "x", run_id=w2.run_id),
    )
    w.wait_for("SignalExternalWorkflowExecutionFailed")
    w.wait_for("RequestCancelExternalWorkflowExecutionFailed")
    assert len(w2.events()) == 2


@pytest.mark.ours
def test_a_batch_reaches_no_foreign_run(client, stranger, w):
    w.start()
    job = uuid.uuid4().hex
    stranger(
        "StartBatchOperation",
        job_id=job,
        reason="why",
        executions=[w.execution()],
        termination_operation={},
    )

    def done():
        answer = stranger("DescribeBatchOperation", job_id=job)
        return answer.HasField("close_time") or None

    eventually(done)
    assert len(w.events()) == 2


@pytest.mark.own_server
def test_a_run_that_left_memory_is_not_reached_either(servers):
    first = servers()
    scenes = [begin(first.client, number) for number in range(8)]
    new_namespace(Client(first.address, "stranger"))
    first.kill()
    second = servers()
    for scene in scenes:
        scene.client = scene.call = second.client
    check(second.client, Client(second.address, "stranger"), scenes)
