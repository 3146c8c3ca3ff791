"""The rules that each run must keep. They go by its history, by the ledger and by the crashes that the test has caused."""

from collections import defaultdict

from audit import audit_steps, failed_tasks
from client import values_of
from history import attributes
from plans import FAILED, expected, walk
from runs import time_of
from scenarios import LOSSY_FORMS, UNDO

# A worker sends this to get a task. It is not meant for the code.
WAKE_SIGNAL = "__steadfast_wake"
COMMANDS_OF_WORK = ("ActivityTaskScheduled", "StartChildWorkflowExecutionInitiated", "WorkflowExecutionContinuedAsNew")


def it_ends_as_planned(run, _crew):
    assert run.end, "it is still open"
    if run.end == "Completed":
        assert values_of(attributes(run.events[-1]).result) == [expected(*run.input)], "the result is wrong"
    elif run.end == "Failed":
        assert expected(*run.input) == FAILED, f"it has failed: {attributes(run.events[-1]).failure.message}"
    elif run.end == "Canceled":
        assert run.cancellation, "nobody has cancelled it"
    else:
        assert run.end == "ContinuedAsNew", f"its end is {run.end}"


def no_task_fails(run, _crew):
    assert not failed_tasks(run.events), [it.failure.message for it in failed_tasks(run.events)]


def a_replay_sees_what_the_worker_saw(run, _crew):
    assert run.trace in run.live_traces() or not (run.trace or run.markers), "no worker has had the trace of the replay"


def steps_follow_their_commits(run, _crew):
    audit_steps(run.events, run.ledger("step"))


def no_work_begins_after_a_cancellation(run, crew):
    if not run.cancellation:
        return
    until = _time_of_catchable_failure(run)
    commands = [it for it in run.of(*COMMANDS_OF_WORK, after=run.cancellation) if time_of(it) < until]
    assert not commands, f"the events {[it.event_id for it in commands]} begin work"
    # A worker learns of the cancellation with this task. One that has lost an earlier task may never learn of it.
    for task in run.of("WorkflowTaskStarted", after=run.cancellation)[:1]:
        late = [it for it in run.ledger("step") if time_of(task) < it["at"] < until and not it["name"].startswith(UNDO)]
        if _has_lost_a_lease(run, crew, time_of(run.events[0]), time_of(task)):
            late = [it for it in late if it["execution"] in {marker.execution for marker in run.markers}]
        assert not late, f"{[it['name'] for it in late]} began"


def clean_up_is_finished(run, _crew):
    unfinished = {it for it in run.seen("cleaning") if it.startswith(UNDO)} - set(run.seen("cleaned"))
    assert not unfinished, f"{unfinished} began and did not end"
    if run.end == "Canceled":
        skipped = set(run.seen("entered")) - {*run.seen("cleaning"), *run.seen("left")}
        assert not skipped, f"{skipped} did not begin"


def a_success_is_recorded(run, crew):
    """A run that completes or fails does not wait for the losers of its races. These have no outcome at all."""
    outcomes = {(it.name, it.attempt): it for it in run.markers if it.state != "running"}
    succeeded = {it["execution"] for it in run.ledger("success")}
    for execution in run.ledger("step"):
        outcome = outcomes.get((execution["name"], execution["attempt"]))
        if execution["execution"] not in succeeded or (not outcome and run.end != "Canceled"):
            continue
        until = outcome.at if outcome else time_of(run.events[-1])
        is_recorded = outcome and outcome.state == "completed"
        assert is_recorded or _was_cut_off(run, crew, execution, until), f"{execution['name']} succeeded, and has the outcome {outcome}"


def a_success_reaches_the_code(run, _crew):
    steps = {it.name for it in run.markers if it.state == "completed"} - set(run.seen("unawaited"))
    scheduled = [run.events[attributes(it).scheduled_event_id - 1] for it in run.of("ActivityTaskCompleted")]
    activities = {values_of(attributes(it).input)[0]["name"] for it in scheduled}
    children = {attributes(it).workflow_execution.workflow_id.rsplit(".")[-1] for it in run.of("ChildWorkflowExecutionCompleted")}
    detached = {it["name"] for it in walk(run.input[0]) if it.get("detached")}
    difference = (steps | activities | (children - detached)) ^ set(run.seen("result"))
    assert not difference, f"the history and the code disagree about {difference}"


def a_step_runs_again_only_with_a_reason(run, crew):
    latest = {}
    for execution in run.ledger("step"):
        key = execution["name"], execution["attempt"]
        assert key not in latest or _was_cut_off(run, crew, latest[key], execution["at"]), f"{key} ran twice"
        latest[key] = execution


def a_condition_holds_or_has_timed_out(run, _crew):
    early = [it[1] for it in run.trace if it[0] == "condition" and not it[2]]
    assert not early, f"the waits of {early} ended without a reason"


def dropped_work_is_finished_or_reported(run, _crew):
    if run.end in ("Completed", "ContinuedAsNew") and not run.cancellation:
        finished = {it.name for it in run.markers if it.state == "completed"}
        stopped = {it.get("name") for race in walk(run.input[0]) if race.get("stops") for it in walk(race)}
        for name in {*run.seen("dropped"), *run.seen("unawaited")} - finished - stopped:
            assert run.warns("unfinished-calls", name), f"{name} was dropped in silence"


def an_unhandled_error_is_reported(run, _crew):
    if run.end == "Completed":
        is_reported = any(it["kind"] == "unhandled-error" for it in run.warnings())
        unhandled = set(run.seen("thrown")) - set(run.seen("awaited"))
        assert is_reported or not unhandled, f"{unhandled} threw in silence"


def no_signal_is_passed_over(run, crew):
    """Once the code listens, a step's result follows each signal that was acknowledged before that step ended."""
    listens_from = next((index for index, it in enumerate(run.trace) if it[0] == "listens"), len(run.trace))
    results = {it[1] for it in run.trace[listens_from:] if it[0] == "result"}
    ended = {it["execution"]: it["tick"] for it in run.ledger("success")}
    acknowledged = {it["value"]: it["tick"] for it in crew.stage.ledger("acknowledged", run.name)}
    signals = [it for it in run.of("WorkflowExecutionSignaled") if attributes(it).signal_name != WAKE_SIGNAL]
    for marker in (it for it in run.markers if it.state == "completed" and it.name in results):
        later = [values_of(attributes(it).input)[0] for it in signals if it.event_id > marker.event_id]
        passed = [it for it in later if acknowledged.get(it, float("inf")) < ended[marker.execution]]
        assert not passed, f"the code got the result of {marker.name} before the signals {passed}"


def no_signal_is_lost(chain, crew):
    """`chain` has the runs of one workflow id. A signal's value begins with its name."""
    signals = [attributes(it) for run in chain for it in run.of("WorkflowExecutionSignaled")]
    arrived = [values_of(it.input)[0] for it in signals if it.signal_name != WAKE_SIGNAL]
    for message in crew.stage.ledger("acknowledged", chain[0].name):
        assert message["message"] != "signal" or message["value"] in arrived, f"no history has {message}"
    read = _by_name(it for run in chain for it in run.seen("signal"))
    lossy = {name for it in walk(chain[0].input[0]) if it.get("form") in LOSSY_FORMS for name in it["names"]}
    for name, values in _by_name(dict.fromkeys(arrived)).items():
        is_reported = chain[-1].warns("unread-signals", name)
        if name in lossy:
            is_reported |= any(run.warns("lost-signal", name) for run in chain)
            assert read[name] == [it for it in values if it in read[name]], f"{values} came, and the code read {read[name]}"
        else:
            assert read[name] == values[: len(read[name])], f"{values} came, and the code read {read[name]}"
        assert read[name] == values or is_reported, f"the code read {len(read[name])} of {len(values)} signals {name}, without a warning"


def it_is_reported_as_stuck(run, crew):
    assert not run.end, f"its end is {run.end}"
    if not failed_tasks(run.events):
        assert last_worker_died_at_once(run, crew), "the history has no failed task"
        return
    assert any(f'"{crew.stage.id(run.name)}"' in it["message"] for it in crew.stage.ledger("error")), "onError was not called"


def last_worker_died_at_once(run, crew):
    """A foreign await shows only after its task. If the worker dies then and no further task is due, nobody can report it."""
    commits = run.of("WorkflowTaskCompleted")
    if not commits or run.of("WorkflowTaskScheduled", "TimerStarted", after=commits[-1]):
        return False
    pid = int(attributes(commits[-1]).identity.split("@")[0])
    return crew.ended.get(pid, float("inf")) <= time_of(commits[-1]) + 1000


def _time_of_catchable_failure(run):
    """Cancelled work may fail with an error of its own. In the workflow "plan", the calls of code that catches it count as clean-up."""
    failures = run.of("ActivityTaskFailed", "ChildWorkflowExecutionFailed", after=run.cancellation)
    is_lenient = attributes(run.events[0]).workflow_type.name == "plan"
    catches = any(it["kind"] == "caught" for it in walk(run.input[0]))
    return time_of(failures[0]) if failures and is_lenient and catches else float("inf")


def _by_name(values):
    groups = defaultdict(list)
    for value in values:
        groups[value.split()[0]].append(value)
    return groups


def _was_cut_off(run, crew, execution, until):
    # The worker may have stalled between its last commit and the step.
    commits = [it for it in run.of("WorkflowTaskCompleted") if attributes(it).identity.startswith(f"{execution['pid']}@")]
    since = max(time_of(it) for it in [run.events[0], *commits] if time_of(it) <= execution["at"])
    return crew.ended.get(execution["pid"], float("inf")) <= until or _has_lost_a_lease(run, crew, since, until)


def _has_lost_a_lease(run, crew, since, until):
    timeouts = [(time_of(it), time_of(it)) for it in run.of("WorkflowTaskTimedOut")]
    return any(began <= until and since <= ended for began, ended in [*timeouts, *crew.outages])


RULES = [
    it_ends_as_planned,
    no_task_fails,
    a_replay_sees_what_the_worker_saw,
    steps_follow_their_commits,
    no_work_begins_after_a_cancellation,
    clean_up_is_finished,
    a_success_is_recorded,
    a_success_reaches_the_code,
    a_step_runs_again_only_with_a_reason,
    a_condition_holds_or_has_timed_out,
    dropped_work_is_finished_or_reported,
    an_unhandled_error_is_reported,
    no_signal_is_passed_over,
]
