"""The patterns for workflows: each page's code keeps the promises of its prose, against a mock API."""

import json
import os
import signal
import threading
import time
from collections import Counter, defaultdict
from contextlib import contextmanager, suppress
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from uuid import uuid4

import pytest
from client import PATIENCE, eventually, payloads, values_of
from own_server import Server
from reader import LANGUAGES, printed, reading
from test_workflow_guides import TimeSkipping, ends_as, history, start

pytestmark = pytest.mark.parametrize("language", LANGUAGES)

# Activities that the pages leave to their reader. Each calls the mock API, which can thus count it, fail it or keep it running.
ACTIVITIES = {
    "typescript": """
import { ApplicationFailure } from '@temporalio/activity';
async function call(...path: unknown[]) {
  const response = await fetch(`http://127.0.0.1:PORT/${path.join('/')}`);
  if (response.status === 503) throw new Error('outage');
  if (!response.ok) throw ApplicationFailure.nonRetryable('refused');
  return await response.json();
}
export const listIds = (after: number, limit: number) => call('list', after, limit);
export const processItem = (id: number) => call('process', id);
export const say = async (text: string) => { await call(text, process.pid); };
""",
    "python": """
import os
from datetime import timedelta
from temporalio import activity, workflow
from temporalio.exceptions import ApplicationError
with workflow.unsafe.imports_passed_through():
    import httpx
HTTP = []
async def call(*path):
    if not HTTP:
        HTTP.append(httpx.AsyncClient(base_url="http://127.0.0.1:PORT", timeout=None))
    response = await HTTP[0].get("/".join(map(str, path)))
    if not response.is_success:
        raise ApplicationError("refused", non_retryable=response.status_code != 503)
    return response.json()
@activity.defn
async def list_ids(after: int, limit: int) -> list[int]:
    return await call("list", after, limit)
@activity.defn
async def process_item(item: int) -> None:
    await call("process", item)
@activity.defn
async def say(text: str) -> None:
    await call(text, os.getpid())
""",
}


@contextmanager
def mock_api(reader, answer):
    """Serves `answer(*parts of the path)`, which returns a status, a JSON value and optionally headers."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            status, value, *headers = answer(*self.path.split("/")[1:])
            with suppress(ConnectionError):  # A test has killed the caller.
                self.send_response(status)
                for header in headers:
                    self.send_header(*header)
                self.end_headers()
                self.wfile.write(json.dumps(value).encode())

        def log_message(self, *_):
            pass

    class Api(ThreadingHTTPServer):
        request_queue_size = 128

    with Api(("127.0.0.1", reader.app_port), Handler) as api:
        threading.Thread(target=api.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            api.shutdown()


def add_activities(reader):
    """Call it before the page's blocks, which in Python append to the same file."""
    name = "workflows.py" if reader.language == "python" else "src/activities.ts"
    reader.write(name, ACTIVITIES[reader.language].replace("PORT", str(reader.app_port)), append=False)


def start_worker(reader):
    reader.follow()
    reader.run("./run worker")


def events(reader, workflow_id):
    return reader.server.client("GetWorkflowExecutionHistory", execution={"workflow_id": workflow_id}).history.events


def result(reader, workflow_id):
    last = eventually(lambda: (event := events(reader, workflow_id)[-1]).HasField("workflow_execution_completed_event_attributes") and event)
    [value] = values_of(last.workflow_execution_completed_event_attributes.result)
    return value


@contextmanager
def frozen(worker):
    """Suspends a worker, which then learns of all that has happened at once."""
    processes = worker.processes()
    for pid in processes:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in processes:
            os.kill(pid, signal.SIGCONT)


def cancel(reader, workflow_id):
    reader.server.client("RequestCancelWorkflowExecution", workflow_execution={"workflow_id": workflow_id})


def test_polling(tmp_path, language):
    polls = Counter()

    def answer(_, export):
        polls[export] += 1
        if (export, polls[export]) == ("2", 3):
            return 503, None
        is_ready = polls[export] >= {"1": 1, "2": 20}.get(export, 1000)
        return 200, {"state": "failed" if export == "3" else "ready" if is_ready else "running", "url": f"{export}.csv"}

    with reading("polling", tmp_path, TimeSkipping, language=language) as reader, mock_api(reader, answer):
        start_worker(reader)
        for export, name in enumerate(["fast", "slow", "failed", "never"], 1):
            start(reader, "awaitExport", name, export)
        eventually(lambda: len(polls) == 4)
        reader.server.skip(days=1)

        assert (result(reader, "fast"), result(reader, "slow")) == ("1.csv", "2.csv")
        assert history(reader, "slow") == history(reader, "fast")
        ends_as(reader, "failed", "FAILED")
        ends_as(reader, "never", "FAILED")
        assert (polls["1"], polls["2"], polls["3"]) == (1, 20, 1)
        assert 50 < polls["4"] <= 60
        # Only the failure of the workflow "never" may quote it, as its cause.
        assert reader.worker.output.count("not ready") <= 2, reader.worker.output


def test_bounded_fan_out(tmp_path, language):
    total, lock, release = 520, threading.Lock(), threading.Event()
    running, processed, concurrency, batches = set(), [], [], []

    def answer(operation, *numbers):
        if operation == "list":
            after, limit = map(int, numbers)
            batches.append(after)
            return 200, list(range(after + 1, total + 1))[:limit]
        item = int(numbers[0])
        with lock:
            running.add(item)
            concurrency.append(len(running))
        release.wait(PATIENCE)
        with lock:
            running.discard(item)
            processed.append(item)
        return 400 if item in (7, 510) else 200, None

    with reading("bounded-fan-out", tmp_path, language=language) as reader, mock_api(reader, answer):
        add_activities(reader)
        start_worker(reader)
        start(reader, "processAll", "all")
        eventually(lambda: len(running) == 10)
        assert history(reader, "all").count("activity_task_scheduled") == 1 + 10
        release.set()
        assert result(reader, "all") == 2
        assert sorted(processed) == list(range(1, total + 1))
        assert max(concurrency) == 10
        assert batches == [0, 500, 520]
        assert history(reader, "all").count("activity_task_scheduled") == 1

        # A cancellation does not count as a failed item, after which the loops would go on.
        release.clear()
        start(reader, "processAll", "canceled")
        eventually(lambda: len(running) == 10)
        cancel(reader, "canceled")
        eventually(lambda: history(reader, "canceled").count("activity_task_cancel_requested") == 10)
        release.set()
        ends_as(reader, "canceled", "CANCELED")
        assert history(reader, "canceled").count("activity_task_scheduled") == 1 + 10


def test_a_fan_out_skips_no_item_during_an_outage(tmp_path, language):
    calls = Counter()

    def answer(operation, number, *_):
        calls[operation, number] += 1
        if (operation, number) in (("list", "0"), ("process", "1")) and calls[operation, number] <= 8:
            return 503, None
        return 200, [1, 2][int(number) :] if operation == "list" else None

    with reading("bounded-fan-out", tmp_path, TimeSkipping, language=language) as reader, mock_api(reader, answer):
        add_activities(reader)
        start_worker(reader)
        start(reader, "processAll", "all")
        eventually(lambda: calls)
        reader.server.skip(days=1)
        assert result(reader, "all") == 0
        assert (calls["process", "1"], calls["process", "2"]) == (9, 1)


@pytest.mark.parametrize(("held", "items", "running"), [("list", 30, 1), ("process", 30, 10), ("process", 1, 1)])
def test_a_fan_out_obeys_a_cancellation_that_arrives_with_results(tmp_path, language, held, items, running):
    ids, calls, release = list(range(1, items + 1)), [], threading.Event()

    def answer(operation, number, *_):
        calls.append(operation)
        if operation == held:
            release.wait(PATIENCE)
        return 200, ids[int(number) :] if operation == "list" else None

    with reading("bounded-fan-out", tmp_path, language=language) as reader, mock_api(reader, answer):
        add_activities(reader)
        start_worker(reader)
        start(reader, "processAll", "all")
        eventually(lambda: calls.count(held) == running)
        before = list(calls)
        with frozen(reader.worker):
            for pending in reader.server.client("DescribeWorkflowExecution", execution={"workflow_id": "all"}).pending_activities:
                value = payloads(ids if held == "list" else None)
                reader.server.client("RespondActivityTaskCompletedById", workflow_id="all", activity_id=pending.activity_id, result=value)
            cancel(reader, "all")
        release.set()
        ends_as(reader, "all", "CANCELED")
        assert calls.count("list") == 1
        # The worker may have received the first result without the cancellation.
        assert len(calls) <= len(before) + 10


def test_rate_limited_apis(tmp_path, language):
    cases = ["seconds", "date", "absent", "malformed", "past", "not-found", "forbidden", "moved"]
    calls = defaultdict(list)

    def answer(_, number):
        case, now = cases[int(number)], time.time()
        calls[case].append(now)
        if len(calls[case]) > 1:
            return 200, case
        if case == "forbidden":
            return 403, None, ("Retry-After", "2")
        if case == "moved":
            return 302, None, ("Location", f"/moved/{number}")
        if case in ("absent", "not-found"):
            return 429 if case == "absent" else 404, None
        headers = {"seconds": "6", "date": formatdate(int(now) + 7, usegmt=True), "malformed": "soon", "past": formatdate(0, usegmt=True)}
        return 429, None, ("Retry-After", headers[case])

    with reading("rate-limited-apis", tmp_path, language=language) as reader, mock_api(reader, answer):
        start_worker(reader)
        for number, case in enumerate(cases):
            start(reader, "report", case, number)
        for case, wait in {"seconds": 6, "date": 6, "absent": 1, "malformed": 1, "past": 1, "forbidden": 2, "moved": 0}.items():
            assert result(reader, case) == json.dumps(case)
            first, second = calls[case]
            assert second - first >= wait, case
        ends_as(reader, "not-found", "FAILED")
        assert len(calls["not-found"]) == 1


def move(reader, workflow_id, deadline):
    """Returns the message of the update's failure, which is empty if the deadline has moved."""
    reply = reader.server.client(
        "UpdateWorkflowExecution",
        workflow_execution={"workflow_id": workflow_id},
        wait_policy={"lifecycle_stage": "UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_COMPLETED"},
        request={"meta": {"update_id": str(uuid4())}, "input": {"name": "move", "args": payloads(deadline)}},
    )
    return reply.outcome.failure.message


def test_moving_deadlines(tmp_path, language):
    day, now = 86_400_000, int(time.time() * 1000)
    with reading("moving-deadlines", tmp_path, TimeSkipping, language=language) as reader:
        start_worker(reader)
        for name, days in {"later": 4, "sooner": 1}.items():
            start(reader, "reservation", name, now + 2 * day)
            assert move(reader, name, now + days * day) == ""
        assert move(reader, "later", now - day) == "too late"

        reader.run("./run worker")  # The new worker has to replay both runs.
        reader.server.skip(days=5)
        for name, days in {"later": 4, "sooner": 1}.items():
            ends_as(reader, name, "COMPLETED")
            [expiry] = [event for event in events(reader, name) if event.HasField("activity_task_scheduled_event_attributes")]
            assert 0 <= expiry.event_time.ToMilliseconds() - (now + days * day) < day / 24
        eventually(lambda: printed(reader.worker.output) == ["Expired"] * 2)


def test_a_deadline_survives_continue_as_new_and_cannot_move_once_it_has_passed(tmp_path, language):
    def server():
        return Server("--in-memory", "--headless", "--dynamic-config-value=limit.historyCount.suggestContinueAsNew=30")

    late, release = threading.Event(), threading.Event()

    def answer(*_):
        late.set()
        release.wait(PATIENCE)
        return 200, None

    with reading("moving-deadlines", tmp_path, server, language=language) as reader, mock_api(reader, answer):
        add_activities(reader)
        start_worker(reader)
        tomorrow = int(time.time() * 1000) + 86_400_000
        start(reader, "reservation", "busy", tomorrow)
        # Moves to the same time fill the history too.
        for deadline in [*range(tomorrow, tomorrow + 15), *[tomorrow + 99] * 15]:
            assert move(reader, "busy", deadline) == ""
            assert len(events(reader, "busy")) < 50
        assert values_of(events(reader, "busy")[0].workflow_execution_started_event_attributes.input) == [tomorrow + 99]

        start(reader, "reservation", "expired", 0)
        assert late.wait(PATIENCE)
        assert move(reader, "expired", tomorrow) == "too late"
        release.set()
        ends_as(reader, "expired", "COMPLETED")


@pytest.mark.parametrize("coincidence", ["continue-as-new", "deadline"])
def test_a_canceled_reservation_does_not_expire(tmp_path, language, coincidence):
    def server():
        return Server("--in-memory", "--headless", "--dynamic-config-value=limit.historyCount.suggestContinueAsNew=30")

    with reading("moving-deadlines", tmp_path, server, language=language) as reader:
        start_worker(reader)
        deadline = time.time() + 6
        start(reader, "reservation", "canceled", int(deadline * 1000))
        eventually(lambda: "timer_started" in history(reader, "canceled"))
        with frozen(reader.worker):
            # The first signal's task goes to the frozen worker, and all that follows goes into the next one.
            for _ in range(40 if coincidence == "continue-as-new" else 1):
                reader.server.client("SignalWorkflowExecution", workflow_execution={"workflow_id": "canceled"}, signal_name="filler")
            if coincidence == "deadline":
                eventually(lambda: time.time() > deadline + 0.5)
            cancel(reader, "canceled")
        ends_as(reader, "canceled", "CANCELED")
        assert "Expired" not in printed(reader.worker.output)


def test_worker_affinity(tmp_path, language):
    steps, crash, refuse = [], threading.Event(), threading.Event()

    def answer(step, pid):
        steps.append((step, int(pid)))
        if step == "Convert" and crash.is_set():
            crash.clear()
            os.kill(int(pid), signal.SIGKILL)
        return 400 if step == "Convert" and refuse.is_set() else 200, None

    with reading("worker-affinity", tmp_path, language=language) as reader, mock_api(reader, answer):
        add_activities(reader)
        reader.follow()
        # The page's timeout would keep the test waiting for five minutes after the crash.
        [workflows] = tmp_path.glob("*/workflows.py" if language == "python" else "*/src/workflows.ts")
        workflows.write_text(workflows.read_text().replace("'5m'", "'10s'").replace("minutes=5", "seconds=10"))
        reader.run("./run worker")
        reader.run("SECOND=1 ./run worker")
        used = Counter()
        while len(used) < 2 or used.total() < 10:
            assert used.total() < 100, "one worker got all the work"
            start(reader, "convert", name := f"convert-{used.total()}")
            ends_as(reader, name, "COMPLETED")
            pid = steps[0][1]
            assert steps == [("Download", pid), ("Convert", pid)]
            used[pid] += 1
            steps.clear()

        # Another machine would not help against a non-retryable failure.
        refuse.set()
        start(reader, "convert", "refused")
        ends_as(reader, "refused", "FAILED")
        assert [step for step, _ in steps] == ["Download", "Convert"]
        refuse.clear()
        steps.clear()

        crash.set()
        start(reader, "convert", "crash")
        ends_as(reader, "crash", "COMPLETED")
        dead = steps[0][1]
        [survivor] = set(used) - {dead}
        assert steps == [("Download", dead), ("Convert", dead), ("Download", survivor), ("Convert", survivor)]
