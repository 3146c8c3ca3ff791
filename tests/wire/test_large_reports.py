"""Workers that send large reports. The server accepts them, or fails the right task or activity."""

import commands as c
import history
import pytest
from client import payloads, refused

MIB = 1024 * 1024


def test_a_completion_that_the_server_does_not_take_ends_the_run(w):
    w.start()
    task = w.poll()
    large = [c.marker(f"m{n}", k="x" * MIB) for n in range(17)]
    with refused("RESOURCE_EXHAUSTED", contains="grpc: received message larger than max"):
        w.complete(task, *large)
    w.fail_task(task, "GRPC_MESSAGE_TOO_LARGE", failure={"message": "too large"})
    w.expect("""
        1 WorkflowExecutionStarted
        2 WorkflowTaskScheduled
        3 WorkflowTaskStarted
        4 WorkflowTaskFailed cause=FORCE_CLOSE_COMMAND
        5 WorkflowExecutionTerminated reason=GrpcMessageTooLarge identity=history-service
    """)


@pytest.mark.ours
def test_a_large_completion_is_taken_and_served_in_small_pages(w):
    limits = w.call("DescribeNamespace", namespace="default").namespace_info.limits
    assert limits.workflow_task_completion_size_limit_error == 16 * MIB
    w.start()
    w.complete(w.poll(), *[c.activity(f"a{n}", input=payloads("x" * MIB)) for n in range(12)])
    w.signal("s")
    task = w.poll()
    assert task.ByteSize() < 4 * MIB
    for method in ("GetWorkflowExecutionHistory", "GetWorkflowExecutionHistoryReverse"):
        ids, token = [], b""
        while True:
            page = w.call(method, execution=w.execution(), next_page_token=token)
            assert page.ByteSize() < 4 * MIB
            ids += [event.event_id for event in page.history.events]
            if not (token := page.next_page_token):
                break
        last = 19 if method.endswith("History") else 18  # the started task is not stored yet
        assert sorted(ids) == list(range(1, last + 1)) and ids in (sorted(ids), sorted(ids)[::-1])


@pytest.mark.ours
def test_large_eager_activities_leave_room_in_the_answer(w):
    w.start()
    large = [
        c.activity(f"a{n}", input=payloads("x" * MIB), request_eager_execution=True)
        for n in range(4)
    ]
    answer = w.complete(w.poll(), *large)
    assert answer.ByteSize() < 4 * MIB
    eager = {task.activity_id for task in answer.activity_tasks}
    others = {w.poll_activity().activity_id for _ in range(4 - len(eager))}
    assert eager and eager | others == {"a0", "a1", "a2", "a3"}


@pytest.mark.ours
@pytest.mark.parametrize("how", ["result", "heartbeat", "failure"])
def test_an_activity_that_reports_too_much_fails_at_once(w, how):
    w.begin(c.activity("a"))
    activity, large = w.poll_activity(), "x" * 5 * MIB
    if how == "result":
        w.complete_activity(activity, large)
    elif how == "heartbeat":
        w.heartbeat(activity, large)
    else:
        w.fail_activity(activity, {"message": large, "application_failure_info": {}})
    failed = history.attributes(w.wait_for("ActivityTaskFailed"))
    assert "size limit" in failed.failure.message


@pytest.mark.ours
def test_a_query_with_too_large_an_answer_fails_at_once(w):
    w.begin()
    waiting = w.query_future()
    w.call(
        "RespondQueryTaskCompleted",
        task_token=w.poll().task_token,
        completed_type="QUERY_RESULT_TYPE_ANSWERED",
        query_result=payloads("x" * 5 * MIB),
    )
    with refused("INVALID_ARGUMENT", "Blob data size exceeds limit.", detail="QueryFailedFailure"):
        waiting.result()


@pytest.mark.ours
def test_a_query_with_a_large_failure_returns_its_text(w):
    """The whole failure does not fit into the headers of the answer."""
    w.begin()
    waiting = w.query_future()
    failure = {"message": "no", "stack_trace": "x" * 50_000}
    w.fail_task(w.poll(), "NON_DETERMINISTIC_ERROR", failure=failure)
    with refused("INVALID_ARGUMENT", "no", "QueryFailedFailure"):
        waiting.result()
