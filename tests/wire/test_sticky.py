"""Sticky queues: their tasks, the end of stickiness, and queries."""

import commands as c
import history
import pytest
import updates as u
from client import HOUR, payloads, refused, seconds, values_of
from deadlines import before_timeout
from scene import sticky_attributes
from test_query import answer
from windows import Window


def stick(w, *commands, schedule_to_start=HOUR):
    """Starts a workflow with a sticky queue, and returns the name of the queue."""
    name = w.queue + "-sticky"
    w.start()
    attributes = sticky_attributes(name, schedule_to_start)
    w.complete(w.poll(), *commands, sticky_attributes=attributes)
    return name


def test_next_task_comes_on_the_sticky_queue_with_the_rest_of_the_history(w):
    name = stick(w)
    task = sticky_task(w, name)
    history.check(
        f"""
        4 WorkflowTaskCompleted
        5 WorkflowExecutionSignaled
        6 WorkflowTaskScheduled task_queue.name={name} task_queue.kind=STICKY \
task_queue.normal_name={w.queue}
        7 WorkflowTaskStarted
        """,
        task.history.events,
    )
    assert (task.previous_started_event_id, task.started_event_id) == (3, 7)
    assert task.workflow_execution_task_queue.name == w.queue


def sticky_task(w, name):
    """Sends a signal, and returns the workflow task that a poller of the sticky queue gets."""
    waiting = w.waiting_poll(w.sticky(name))
    w.signal("s")
    task = waiting.result()
    assert task.task_token, "the task did not come on the sticky queue"
    return task


def test_completion_without_attributes_ends_stickiness(w):
    name = stick(w)
    w.complete(sticky_task(w, name))
    w.signal("s")
    task = w.poll()
    assert task.history.events[0].event_id == 1
    scheduled = history.attributes(w.events()[9])
    assert (scheduled.task_queue.name, scheduled.task_queue.kind) == (w.queue, 1)


def test_schedule_to_start_timeout_falls_back_to_the_normal_queue(w):
    name = stick(w, schedule_to_start=1)
    with Window(10):
        w.poll_once(w.sticky(name), timeout=3)  # the queue had a poller recently, so the task waits for it
        w.signal("s")
    w.wait_for("WorkflowTaskTimedOut")
    w.expect(f"""
        1 WorkflowExecutionStarted
        2 WorkflowTaskScheduled
        3 WorkflowTaskStarted
        4 WorkflowTaskCompleted
        5 WorkflowExecutionSignaled
        6 WorkflowTaskScheduled task_queue.name={name} start_to_close_timeout=120s
        7 WorkflowTaskTimedOut scheduled_event_id=6 started_event_id=- \
timeout_type=SCHEDULE_TO_START
        8 WorkflowTaskScheduled task_queue.name={w.queue} task_queue.kind=NORMAL attempt=1
    """)
    task = w.poll()
    assert task.history.events[0].event_id == 1
    assert task.attempt == 1


def test_failed_sticky_task_goes_to_the_normal_queue(w):
    name = stick(w)
    w.fail_task(sticky_task(w, name))
    task = w.poll()
    assert task.attempt == 1
    assert task.history.events[0].event_id == 1
    assert history.names(task.history.events)[6:] == [
        "WorkflowTaskStarted",
        "WorkflowTaskFailed",
        "WorkflowTaskScheduled",
        "WorkflowTaskStarted",
    ]


def test_sticky_task_that_times_out_goes_to_the_normal_queue(w, short):
    name = w.queue + "-sticky"
    w.start(workflow_task_timeout=seconds(short))
    with before_timeout(short):
        w.complete(w.poll(), sticky_attributes=sticky_attributes(name))
    sticky_task(w, name)
    task = w.poll()
    assert task.history.events[0].event_id == 1
    assert history.names(task.history.events)[6:] == [
        "WorkflowTaskStarted",
        "WorkflowTaskTimedOut",
        "WorkflowTaskScheduled",
        "WorkflowTaskStarted",
    ]
    assert task.attempt == 1


def test_task_of_a_dead_sticky_queue_is_offered_on_the_normal_queue(w):
    """The sticky queue never had a poller."""
    stick(w)
    w.signal("s")
    task = w.poll()
    assert task.history.events[0].event_id == 1
    assert history.names(task.history.events)[-2:] == [
        "WorkflowTaskScheduled",
        "WorkflowTaskStarted",
    ]


def test_reset_stickiness(w):
    name = stick(w)
    w.poll_once(w.sticky(name), timeout=3)
    w.call("ResetStickyTaskQueue", execution=w.execution())
    w.signal("s")
    assert w.poll().history.events[0].event_id == 1
    scheduled = history.attributes(w.events()[5])
    assert scheduled.task_queue.name == w.queue


@pytest.mark.ours
def test_reset_stickiness_frees_a_waiting_task(w):
    name = stick(w)
    w.poll_once(w.sticky(name), timeout=3)
    w.signal("s")
    w.call("ResetStickyTaskQueue", execution=w.execution())
    assert w.poll().history.events[0].event_id == 1


def test_reset_stickiness_of_a_closed_run(w):
    w.begin(c.complete())
    with refused("NOT_FOUND", "workflow execution already completed", "NotFoundFailure"):
        w.call("ResetStickyTaskQueue", execution=w.execution())


def test_query_through_the_sticky_queue(w):
    name = stick(w, c.timer())
    poll = w.waiting_poll(w.sticky(name))
    waiting = w.query_future()
    task = poll.result()
    assert task.query.query_type == "q"
    assert not task.history.events
    answer(w, task, "sticky")
    assert values_of(waiting.result().query_result) == ["sticky"]


@pytest.mark.ours
@pytest.mark.parametrize("answers_then", [True, False])
def test_an_update_that_is_skipped_after_a_sticky_query_comes_once_more(w, answers_then):
    name = stick(w)
    poll = w.waiting_poll(w.sticky(name))
    query = w.query_future()
    answer(w, poll.result(), "sticky")
    query.result()
    waiting = u.send(w, "u1")
    w.complete(w.poll(w.sticky(name)))
    task = w.poll()
    assert [message.protocol_instance_id for message in task.messages] == ["u1"]
    if answers_then:
        u.complete(w, task, u.accept(task, "u1"), u.respond("u1", 2))
        assert values_of(waiting.result().outcome.success) == [2]
    else:
        w.complete(task)
        assert waiting.result().outcome.failure.application_failure_info.type == "UnprocessedUpdate"


def test_query_falls_back_to_the_normal_queue(w):
    """A query also works if the sticky worker is dead."""
    stick(w, schedule_to_start=1)
    waiting = w.query_future()
    task = w.poll()
    assert task.query.query_type == "q"
    assert task.history.events[0].event_id == 1
    answer(w, task, "normal")
    assert values_of(waiting.result().query_result) == ["normal"]


def test_return_new_workflow_task_on_a_sticky_queue(w):
    w.start()
    answer_ = w.complete(
        w.poll(),
        sticky_attributes=sticky_attributes(w.queue + "-sticky"),
        return_new_workflow_task=True,
        force_create_new_workflow_task=True,
    )
    history.check(
        """
        4 WorkflowTaskCompleted
        5 WorkflowTaskScheduled task_queue.kind=STICKY
        6 WorkflowTaskStarted
        """,
        answer_.workflow_task.history.events,
    )


def test_shutdown_of_a_worker_frees_its_tasks(w):
    name = stick(w)
    # The request names no task queue, so the worker leaves all queues. Other tests must not have its identity.
    w.poll_once(w.sticky(name), timeout=3, identity=w.id)
    w.call("ShutdownWorker", sticky_task_queue=name, identity=w.id, reason="done")
    w.signal("s")
    assert w.poll().history.events[0].event_id == 1


def test_activities_are_not_sticky(w):
    stick(w, c.activity("a", input=payloads(1)))
    assert w.poll_activity().activity_id == "a"
