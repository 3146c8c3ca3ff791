"""The job client of the Python project keeps its locks, and outlasts its server."""

import os
import re
import runpy
import signal
import time
from contextlib import contextmanager
from threading import Event, Thread
from types import SimpleNamespace

import pytest
from projects import PATIENCE, Project, until


@pytest.fixture
def project(tmp_path, monkeypatch):
    project = Project.create(tmp_path, "python", "job")
    monkeypatch.setenv("STEADFAST_URL", project.url)
    return project


@pytest.fixture
def jobs(project):
    return SimpleNamespace(**runpy.run_path(str(project.folder / "jobs.py")))


@contextmanager
def serving(project):
    with project.start("server") as server:
        server.prints("Ctrl-C")
        yield server


@contextmanager
def working(worker):
    thread = Thread(target=worker.run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        worker.stop()
    thread.join()


def test_a_job_may_take_longer_than_its_lock(project, jobs):
    queue, finish = jobs.Queue("a queue/with a slash"), Event()
    with serving(project), working(jobs.Worker(queue, lambda _: finish.wait(PATIENCE), lock_ms=3000)):
        job_id = queue.add("long", None)
        first_end = until(lambda: queue.get(job_id).get("lockedUntil"), "the lock")
        until(lambda: time.time() * 1000 > first_end and queue.get(job_id)["lockedUntil"] > first_end + 3000, "renewals")
        finish.set()
        assert queue.result(job_id) is True
        assert queue.get(job_id)["attemptsStarted"] == 1


def test_a_result_outlasts_a_crash_of_the_server(project, jobs, caplog):
    queue, began, finish = jobs.Queue("greetings"), Event(), Event()

    def handle(data):
        began.set()
        finish.wait(PATIENCE)
        return data

    with working(jobs.Worker(queue, handle, lock_ms=PATIENCE * 1000)):
        with serving(project) as server:
            job_id = queue.add("first", 1)
            assert began.wait(PATIENCE)
            os.kill(int(re.search(r"process (\d+)", server.output)[1]), signal.SIGKILL)
            server.ends(1)
        finish.set()
        until(lambda: "/complete" in caplog.text, "a report that fails")
        with serving(project):
            assert [queue.result(job_id), queue.result(queue.add("second", 2))] == [1, 2]
            assert queue.get(job_id)["attemptsStarted"] == 1


def test_a_result_that_is_no_json_fails_only_its_job(project, jobs):
    queue = jobs.Queue("greetings")
    with serving(project), working(jobs.Worker(queue, lambda data: data or object())):
        with pytest.raises(jobs.JobFailed, match="not JSON serializable"):
            queue.result(queue.add("bad", None))
        assert queue.result(queue.add("good", "fine")) == "fine"
        with pytest.raises(jobs.Refused, match="atempts"):
            queue.add("typo", None, atempts=2)
        with pytest.raises(LookupError):
            queue.get("99")
