"""The overview, `why`, /problems, the alerts and the metrics agree on each kind of problem (docs/start/why-is-it-stuck.md)."""

import html
import json
import re
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from client import application_failure, eventually, payloads
from commands import activity, continue_as_new, fail
from http_api import request
from moved import steadfast
from own_server import Server, free_port
from receivers import Webhook
from scene import Scene
from scraping import reaches
from troubles import fail_next_job, job_that_fails, jobs, post, send_to_new_function


class Watched:
    """A server with a web UI and a webhook."""

    def __init__(self, hook, *options):
        self.hook, self.ui = hook, f"127.0.0.1:{free_port()}"
        self.options = [*options, "--ui-port", self.ui.split(":")[1], "--alert-webhook", hook.url, "--alert-after", "200ms", "--alert-disk-free", "0"]
        for setting in ['functions.retryInterval="10ms"', 'history.workflowIdReuseMinimalInterval="0s"']:
            self.options += ["--dynamic-config-value", setting]
        self.server = Server(*self.options)

    def restart(self):
        self.server.kill()
        self.server = Server(*self.options, after=self.server)

    def get(self, path):
        return request("GET", f"/api/v1/namespaces/default/{path}", address=self.server.http_address).json

    def problem(self, reason, count=1):
        """The only row with this reason, once it has this count."""

        def look():
            rows = [it for it in self.get("problems").get("problems", []) if it.get("reason") == f"REASON_{reason}"]
            assert [int(it["count"]) for it in rows] == [count], rows
            return rows[0]

        return eventually(look)

    def overview(self):
        page = request("GET", "/namespaces/default", address=self.ui).text
        return html.unescape(re.sub(r"<[^>]*>", "", re.search(r"<main.*</main>", page, re.DOTALL)[0]))

    def why(self, *arguments):
        return steadfast("why", *arguments, "--address", self.server.address)

    def agree(self, problem, metric, **labels):
        """The overview, the alert and the metric say what a row of /problems says."""
        reason = problem["reason"].removeprefix("REASON_").title().replace("_", "")
        sentence = "".join(span.get("text", span.get("code", "")) for span in problem["sentence"]["spans"])
        level, count = problem["level"].removeprefix("LEVEL_").lower(), int(problem["count"])
        eventually(lambda: sentence in self.overview())
        assert "1 thing needs attention" in self.overview()
        alert = self.hook.wait_for(reason)
        assert (alert["severity"], alert["runbookUrl"].endswith("stuck-jobs")) == (level, "queue" in labels)
        reaches(self.server, count, metric, problem=reason, level=level, **labels)


@pytest.fixture
def watched(tmp_path):
    with closing(Webhook()) as hook:
        watched = Watched(hook, "-f", str(tmp_path / "db"))
        yield watched
        watched.server.kill()


@pytest.fixture
def broken_app():
    class App(BaseHTTPRequestHandler):
        def do_POST(self):
            call = json.loads(self.rfile.read(int(self.headers["content-length"])))
            body = json.dumps({"name": "Error", "message": f"CRM refused 10.0.0.7:{self.client_address[1] % 1000}"}).encode()
            self.send_response(500)
            # A run that is stuck stays so, and does not use its attempts up.
            if call["ctx"]["attempt"] >= 5:
                self.send_header("retry-after", "3600")
            for name, value in {"x-inngest-sdk": "inngest-js:v3.40.0", "x-inngest-no-retry": "false", "content-length": len(body)}.items():
                self.send_header(name, str(value))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    app = ThreadingHTTPServer(("127.0.0.1", 0), App)
    threading.Thread(target=app.serve_forever, args=[0.05], daemon=True).start()
    yield f"http://127.0.0.1:{app.server_port}/"
    app.shutdown()
    app.server_close()


def test_jobs_that_have_failed(watched):
    for name in ["ann", "bob", "eve"]:
        job_that_fails(watched.server, "mail", f"no mailbox {name}@example.com")
    problem = watched.problem("JOBS_FAILED", 3)
    assert (problem["jobQueue"], problem["error"]) == ("mail", "no mailbox #")
    watched.agree(problem, "steadfast_job_problems", queue="mail")
    assert "no mailbox" in watched.why("--job-queue", "mail")
    assert sum(int(point.get("jobsFailedCount", 0)) for point in watched.get("statistics")["points"]) == 3


def test_a_job_that_keeps_failing_and_the_workflow_that_waits_for_it(watched):
    w = Scene(watched.server.client)
    w.begin(activity(queue="jobs://labels", input=payloads({}, {"attempts": 20})))
    for _ in range(5):
        fail_next_job(watched.server, "labels", "printer on fire")
    jobs(watched.server, "labels", "attend", client={"id": "w", "isWorker": True})
    jobs(watched.server, "labels", "take", token="w", lockMs=3_600_000)
    problem = watched.problem("JOB_FAILS")
    watched.agree(problem, "steadfast_job_problems", queue="labels")
    assert "1 workflow waits for a job of this queue" in watched.overview()
    assert watched.get("problems")["stuckCount"] == "1"
    assert "printer on fire" in watched.why(w.id).splitlines()[0]


def test_a_dead_flow(watched):
    jobs(watched.server, "orders", "add", id="root", waitsForChildren=True)
    job_that_fails(watched.server, "parts", "out of stock", id="part", parent={"queue": "orders", "id": "root"})
    problem = watched.problem("DEAD_FLOW")
    assert (problem["jobQueue"], problem["jobId"]) == ("orders", "root")
    assert "out of stock" in watched.hook.wait_for("DeadFlow")["summary"]
    assert "out of stock" in watched.why("--job-queue", "orders") and "out of stock" in watched.overview()
    reaches(watched.server, 1, "steadfast_job_problems", queue="orders", problem="DeadFlow")


def test_a_function_that_keeps_failing(watched, broken_app):
    send_to_new_function(watched.server, broken_app)
    post(watched.server, "/e/any", {"name": "sync"})
    problem = watched.problem("FUNCTION_FAILS", 2)
    assert "CRM refused #" in problem["error"]
    watched.agree(problem, "steadfast_function_problems", function="shop_sync")
    reaches(watched.server, 2, "steadfast_function_runs_stuck")
    assert watched.get("problems")["stuckFunctionCount"] == "2"
    assert watched.get(f"function-runs/{problem['functionRunId']}/why")["explanation"]["condition"] == "CONDITION_STUCK"


def test_a_function_that_has_failed(watched, broken_app):
    send_to_new_function(watched.server, broken_app, retries=0)
    watched.agree(watched.problem("FUNCTION_FAILS"), "steadfast_function_problems", function="shop_sync")
    assert sum(int(point.get("functionRunsFailedCount", 0)) for point in watched.get("statistics")["points"]) == 1


def test_limits_and_pauses_are_listed_and_send_no_alert(watched):
    jobs(watched.server, "exports", "configure", set={"groupLimits": {"concurrency": 1}})
    for _ in range(3):
        jobs(watched.server, "exports", "add", group="acme")
    jobs(watched.server, "exports", "take", token="w", lockMs=3_600_000)
    assert watched.problem("GROUP_LIMIT", 2)["level"] == "LEVEL_INFO"
    assert "acme" in watched.why("--job-queue", "exports") and "acme" in watched.overview()
    reaches(watched.server, 2, "steadfast_job_problems", queue="exports", problem="GroupLimit", level="info")
    jobs(watched.server, "mail", "pause")
    jobs(watched.server, "mail", "add")
    assert watched.problem("PAUSED")["level"] == "LEVEL_INFO"
    reaches(watched.server, 1, "steadfast_job_problems", queue="mail", problem="Paused", level="info")
    assert re.search("Nothing needs attention.*mail.*paused", watched.overview())
    Scene(watched.server.client).begin(fail("a later problem"))
    assert watched.hook.wait_for("Failed")
    # That workflow has no worker until the test polls. For a job queue, the reason would be NoJobWorker.
    assert {alert["reason"] for message in watched.hook.messages for alert in message["alerts"]} - {"NoWorker"} == {"Failed"}


def test_a_workflow_whose_job_does_not_run_counts_as_stuck_also_after_a_restart(watched):
    def count(query):
        return watched.server.client("CountWorkflowExecutions", query=query).count

    jobs(watched.server, "labels", "pause")
    Scene(watched.server.client).begin(activity(queue="jobs://labels"))
    for restart in (lambda: None, watched.restart):
        restart()
        eventually(lambda: count("SteadfastStuck = true") == 1)
        assert count("SteadfastProblemQueue = 'jobs://labels'") == 1
        eventually(lambda: watched.get("problems").get("stuckCount") == "1")
        reaches(watched.server, 1, "steadfast_workflows_stuck", problem="JobStuck")
    assert "1 workflow waits for a job that is stuck in the queue labels" in watched.overview()
    jobs(watched.server, "labels", "resume")
    jobs(watched.server, "labels", "take", token="w", lockMs=3_600_000)
    eventually(lambda: count("SteadfastStuck = true") == 0)


def test_workflows_whose_errors_differ_in_addresses_are_one_row(watched):
    for error in ["502 from https://crm.example.com/users/ann", "502 from https://crm.example.com/users/bob?x=1"]:
        Scene(watched.server.client).begin(fail(error))
    query = watched.problem("FAILED", 2)["query"]
    assert watched.server.client("CountWorkflowExecutions", query=query).count == 2


def test_why_warns_of_an_endless_continue_as_new(watched):
    w = Scene(watched.server.client)
    w.begin(continue_as_new())

    def continues():
        w.step(continue_as_new())
        return watched.get(f"workflows/{w.id}/why")["explanation"]["reason"] == "REASON_ENDLESS_CONTINUE_AS_NEW"

    eventually(continues)


def test_failing_code_comes_before_a_failing_activity_in_why_and_in_the_list(watched):
    w = Scene(watched.server.client)
    w.begin(activity(retry_policy={"initial_interval": {"nanos": 1_000_000}, "backoff_coefficient": 1}))
    for _ in range(5):
        w.fail_activity(w.poll_activity(), application_failure("CRM answered 503"))
    w.poll_activity()
    w.signal()
    w.fail_task(w.poll(), failure=application_failure("TypeError: no address"))
    w.poll()
    assert "TypeError" in watched.problem("WORKFLOW_CODE_FAILS")["query"]
    why = watched.get(f"workflows/{w.id}/why")["explanation"]
    assert (why["condition"], why["reason"]) == ("CONDITION_STUCK", "REASON_WORKFLOW_CODE_FAILS")


def fail_work(watched, kind, app):
    """Lets one piece of work fail for good, and returns the reason of its problem."""
    if kind == "jobQueue":
        job_that_fails(watched.server, "pay", "card of ann@example.com declined")
        return "JOBS_FAILED"
    if kind == "workflowType":
        Scene(watched.server.client).begin(fail("card 4242424242 declined"))
        return "FAILED"
    send_to_new_function(watched.server, app, retries=0)
    return "FUNCTION_FAILS"


def mark_as_expected(watched, key):
    marked = request("POST", "/api/v1/namespaces/default/expected-errors", {"key": key}, address=watched.server.http_address)
    return marked.json["expectedError"]["id"]


@pytest.mark.parametrize("kind", ["jobQueue", "workflowType", "functionId"])
def test_an_expected_error_is_counted_and_not_reported_until_its_mark_is_removed(watched, broken_app, kind):
    reason = fail_work(watched, kind, broken_app)
    key, alert = watched.problem(reason)["errorKey"], reason.title().replace("_", "")
    watched.hook.wait_for(alert)

    mark = mark_as_expected(watched, key)
    assert "problems" not in watched.get("problems")
    assert re.search("Nothing needs attention.*1 expected error", watched.overview())
    assert watched.get(f"trend?workType.{kind}={key['workType'][kind]}")["total"]["failedCount"] == "1"

    watched.restart()
    assert "problems" not in watched.get("problems")
    request("DELETE", f"/api/v1/namespaces/default/expected-errors/{mark}", address=watched.server.http_address)
    assert [it["errorKey"] for it in watched.get("problems")["problems"]] == [key]


def test_an_expected_error_sends_no_alert_and_hides_nothing_else(watched):
    mark = mark_as_expected(watched, {"workType": {"jobQueue": "pay"}, "error": "declined"})
    job_that_fails(watched.server, "pay", "declined")
    job_that_fails(watched.server, "pay", "declined by the firewall")
    job_that_fails(watched.server, "refund", "declined")
    watched.hook.wait_for("JobsFailed", count=2)
    assert sorted(alert["summary"] for alert in watched.hook.alerts("JobsFailed", "firing")) == [
        "1 job of pay has failed with declined by the firewall.",
        "1 job of refund has failed with declined.",
    ]
    request("DELETE", f"/api/v1/namespaces/default/expected-errors/{mark}", address=watched.server.http_address)
    assert watched.hook.wait_for("JobsFailed", count=3)["summary"] == "1 job of pay has failed with declined."


def test_a_flood_of_expected_errors_hides_no_older_error(watched):
    mark_as_expected(watched, {"workType": {"jobQueue": "pay"}, "error": "declined"})
    job_that_fails(watched.server, "pay", "gateway down")
    # These jobs have failed after the first one, and are more than the thousand of a sample.
    [first] = jobs(watched.server, "pay", "list", state="failed")["jobs"]
    declined = {"history": {"state": "failed", "error": "declined", "attemptsMade": 1, "finishedAt": first["finishedAt"] + 1}}
    for _ in range(11):
        jobs(watched.server, "pay", "addMany", jobs=[declined] * 100)
    job_that_fails(watched.server, "pay", "gateway down")
    sample = jobs(watched.server, "pay", "errors")["failed"]
    assert [int(it["count"]) for it in sample if it["error"] == "gateway down"] == [1], "the first error is still in the sample"
    assert watched.problem("JOBS_FAILED", 2)["error"] == "gateway down"
