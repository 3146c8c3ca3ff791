"""The guides to jobs. `Reader` compares the output that a page shows, and these tests add what it says in prose."""

import hmac
import time
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

from client import eventually
from http_api import request
from reader import reading


def jobs_in(reader, queue, state):
    return reader.jobs(f"{queue}/list", state=state).get("jobs", [])


def test_job_steps(tmp_path):
    with reading("job-steps", tmp_path) as reader:
        reader.follow()
        assert [step["name"] for step in reader.jobs("emails/steps", id="1")["steps"]] == ["charge", "mail"]


def test_jobs(tmp_path):
    with reading("jobs", tmp_path) as reader:
        reader.follow("Sending reminder")
        [reminder] = [job for job in jobs_in(reader, "emails", "completed") if job["name"] == "reminder"]
        assert reminder["startedAt"] - reminder["addedAt"] >= 2000
        reader.follow("./run start")
        assert len(jobs_in(reader, "emails", "completed")) == 3
        reader.follow("job pause")
        assert jobs_in(reader, "emails", "completed") == []

        reader.jobs("emails/addMany", jobs=[{"name": "many", "data": {}}] * 21)
        assert len(jobs_in(reader, "emails", "waiting")) == 21
        began = time.monotonic()
        reader.follow("job resume")
        eventually(lambda: len(jobs_in(reader, "emails", "completed")) == 21)
        assert time.monotonic() - began > 1, "21 jobs need three windows of the rate limit"

        reader.jobs("emails/add", name="slow", data={"ms": 2000})
        eventually(lambda: any(job.get("progress") for job in reader.jobs("emails/search", name="slow")["jobs"]))
        reader.worker.interrupt()
        assert len(jobs_in(reader, "emails", "completed")) == 22


def test_failed_jobs(tmp_path):
    with reading("failed-jobs", tmp_path) as reader:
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


@contextmanager
def endpoint(statuses):
    """Yields the URL of a customer's server, which takes the status of each response from the list."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["content-length"]))
            self.send_response(statuses.pop(0))
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def test_webhooks(tmp_path):
    with reading("webhooks", tmp_path) as reader:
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
