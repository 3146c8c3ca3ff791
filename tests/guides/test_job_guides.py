"""The guides to jobs. `Reader` compares the output that a page shows, and these tests add what it says in prose."""

import hmac
import re
import time

import pytest
from client import eventually
from http_api import request
from reader import LANGUAGES, reading
from snippets import GATED_HANDLER, endpoint, job_kind, pasting

in_both_languages = pytest.mark.parametrize("language", LANGUAGES)


def jobs_in(reader, queue, state):
    return reader.jobs(f"{queue}/list", state=state).get("jobs", [])


@in_both_languages
def test_job_steps(tmp_path, language):
    with pasting("guides/job-steps", tmp_path, language) as reader:
        reader.work(reader.snippet())
        reader.follow()
        # The last line is printed inside the step, before its result is stored.
        eventually(lambda: [step["name"] for step in reader.jobs("emails/steps", id="1")["steps"]] == ["charge", "mail"])
        shown = reader.run("steadfast job show emails 1")
        assert "charge" in shown and "ch_1" in shown


@in_both_languages
def test_jobs(tmp_path, language):
    with pasting("guides/jobs", tmp_path, language) as reader:
        reader.follow("Result: sent")
        reader.run("./run worker")
        reader.produce(reader.snippet())
        reader.follow("Sending reminder")
        [reminder] = [job for job in reader.has(5, "completed") if job["name"] == "reminder"]
        assert reminder["startedAt"] - reminder["addedAt"] >= 2000

        reader.produce(reader.snippet() * 2)
        assert len(reader.jobs("emails/search", name="digest")["jobs"]) == 1

        reader.produce(reader.snippet())
        jobs = {job["name"]: job for job in reader.has(9, "completed")}
        assert jobs["summary"]["startedAt"] >= max(jobs[child]["finishedAt"] for child in ("invoice", "ticket"))

        reader.work(GATED_HANDLER[language], reader.snippet())
        listener = reader.start(reader.producer(reader.snippet() + reader.pick("", "await asyncio.Event().wait()\n")))

        def hears_progress():
            # The listener gets only the events after its start, which nothing announces.
            reader.jobs("emails/add", name="export", data={})
            return re.search(r"Job \d+: 50%", listener.output)

        eventually(hears_progress, every=0.5)
        reader.produce(reader.snippet())
        reader.has(3, "completed")
        reader.follow("job pause")
        assert reader.jobs_in("completed") == []

        reader.jobs("emails/addMany", jobs=[{"name": "many", "data": {}}] * 21)
        assert len(reader.jobs_in("waiting")) == 21
        with reader.holding():
            reader.follow("job resume")
            reader.has(5, "active")
        started = sorted(job["startedAt"] for job in reader.has(21, "completed"))
        assert started[-1] - started[0] > 1000, "21 jobs need three windows of the rate limit"

        reader.finishes_its_job_on_sigterm(lambda: reader.jobs("emails/add", name="slow", data={}))


@in_both_languages
def test_failed_jobs(tmp_path, language):
    with reading("failed-jobs", tmp_path, language=language, kind=job_kind(language)) as reader:
        assert reader.follow("job list").count("no name") == 2
        shown = reader.follow("job show")
        assert "Ada" in shown and "no name" in shown
        assert "no name" in reader.follow("steadfast why")

        def attempts():
            return {job["id"]: job["attemptsMade"] for job in jobs_in(reader, "greetings", "failed")}

        reader.jobs("greetings/add", name="greet", data={"spam": True}, attempts=3)
        eventually(lambda: attempts().get("3") == 3)
        reader.run("steadfast job retry greetings 3")
        eventually(lambda: attempts().get("3") == 4)

        reader.follow("--dry-run")
        assert attempts() == {"1": 1}
        reader.follow()
        assert attempts() == {}


def test_webhooks(tmp_path):
    with reading("webhooks", tmp_path, language="typescript", kind="job") as reader:
        reader.follow()
        eventually(lambda: len(jobs_in(reader, "outgoing", "completed")) == 2)

        def post(webhook_id, secret=b"example", age=0):
            timestamp = str(int((time.time() - age) * 1000))
            signature = hmac.new(secret, f"{webhook_id}.{timestamp}.{{}}".encode(), "sha256").hexdigest() if secret else ""
            headers = {"x-id": webhook_id, "x-timestamp": timestamp, "x-signature": signature}
            return request("POST", "/", b"{}", headers, address=f"127.0.0.1:{reader.app_port}").status

        assert [post("wrong", secret=b"other"), post("unsigned", secret=None), post("old", age=600), post("a:1")] == [401, 401, 401, 202]
        assert sorted(job["id"] for job in reader.jobs("incoming/search")["jobs"]) == ["hook-a%3A1", "hook-paid-7"]
        reader.worker_prints('Received {"order":7}\nReceived {}')

        statuses = [503, 410]
        with endpoint(statuses) as url:
            reader.run(f"WEBHOOK_URL={url} ./run start")
            [failed] = eventually(lambda: jobs_in(reader, "outgoing", "failed"))
        assert (failed["attemptsMade"], failed["error"], statuses) == (2, "endpoint removed", [])
