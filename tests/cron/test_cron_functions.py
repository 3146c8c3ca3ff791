"""Functions with a cron trigger, as recurring work."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from crontabs import RARELY
from http_api import request
from one_work import Work, outcomes
from own_server import Server
from own_service import own


class App(BaseHTTPRequestHandler):
    """Its function fails for good at the path `/fails`."""

    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        body = b'{"name": "Error", "message": "the disk is full"}'
        self.send_response(400 if self.path.startswith("/fails") else 200)
        for header in [("x-inngest-no-retry", "true"), ("x-inngest-sdk", "js:v4"), ("content-length", len(body))]:
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def app():
    with ThreadingHTTPServer(("127.0.0.1", 0), App) as site:
        threading.Thread(target=site.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{site.server_port}"
        site.shutdown()


def deploy(server, url, **trigger):
    function = {"id": "shop-backup", "triggers": [trigger], "steps": {"step": {"runtime": {"url": url}}}}
    body = {"appName": "shop", "url": url, "sdk": "js:v4", "functions": [function]}
    assert request("POST", "/fn/register", body, address=server.http_address).status == 200
    return Work(server, "CRON_FUNCTION", "shop-backup")


def test_a_failure_outlasts_a_kill_and_a_deploy_until_a_run_succeeds(app, tmp_path):
    options = ["--headless", "--db-filename", str(tmp_path / "steadfast.db")]
    with Server(*options) as first:
        work = deploy(first, f"{app}/fails", cron=RARELY)
        assert work.becomes("OK")["nextTimes"][0].endswith("-02-29T00:00:00Z")
        assert work.change("RUN").status == 200
        work.becomes("FAILING")
        first.kill()
    with Server(*options, after=first) as second:
        deploy(second, f"{app}/works", cron=RARELY)
        assert "the disk is full" in work.becomes("FAILING")["health"]["failure"]["error"]
        assert work.change("RUN").status == 200
        mended = work.becomes("OK")
        assert outcomes(mended) == ["SUCCEEDED", "FAILED"]
        assert all("startTime" in run and "endTime" in run for run in mended["runs"])
        deploy(second, f"{app}/works", event="backup")
        assert (work.describe().status, work.list()) == (404, [])
        assert [it["state"] for it in work.list(includesRemoved="true")] == ["RECURRING_STATE_REMOVED"]
        assert outcomes(deploy(second, f"{app}/works", cron=RARELY).becomes("OK")) == ["SUCCEEDED", "FAILED"]


def test_the_pause_of_a_function_ends_its_problem_and_its_runs_outlast_its_app(app):
    with Server("--headless", "--in-memory") as server:
        work = deploy(server, f"{app}/fails", cron=RARELY)
        assert work.change("RUN").status == 200
        work.becomes("FAILING")
        assert own("PauseFunction", {"reason": "a migration"}, function_id="shop-backup", **work.place).status == 200
        assert work.becomes("PAUSED")["note"] == "a migration"
        assert work.change("RESUME").status == 200
        assert outcomes(work.becomes("OK")) == ["FAILED"]
        assert own("DeleteApp", name="shop", **work.place).status == 200
        assert outcomes(deploy(server, f"{app}/works", cron=RARELY).becomes("OK")) == ["FAILED"]
