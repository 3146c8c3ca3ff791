"""A small client for Steadfast's job protocol over HTTP. It needs only the standard library."""

import json
import logging
import os
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.client import HTTPException
from threading import Event, Thread
from typing import Any
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import Request, urlopen
from uuid import uuid4

Json = dict[str, Any]
Handler = Callable[[Any], Any]

# How long a producer waits for a server that is away.
PATIENCE_SECONDS = 30
# How long one request waits for a job. A worker notices only after this that it shall stop.
WAIT_MS = 1000
# How long a request waits for its answer. The first repeat comes soon, because the node may be silent. A busy server gets more time.
FIRST_TIMEOUT_SECONDS = 3
TIMEOUT_SECONDS_MAX = 15
PASSING_STATUSES = {429, 500, 502, 503, 504}

log = logging.getLogger(__name__)


class Refused(Exception):
    """The server has refused an operation, which has changed nothing."""


class Unavailable(Exception):
    """The server is away or busy. The operation may have taken effect."""


class JobFailed(Exception):
    """A job has used up its attempts."""


class Queue:
    """A job queue on the server at STEADFAST_URL, in STEADFAST_NAMESPACE, with the key in STEADFAST_API_KEY. Temporal's names come first."""

    def __init__(self, name: str) -> None:
        server = (os.environ.get("STEADFAST_URL") or "http://127.0.0.1:7243").rstrip("/")
        namespace = os.environ.get("TEMPORAL_NAMESPACE") or os.environ.get("STEADFAST_NAMESPACE") or "default"
        key = os.environ.get("TEMPORAL_API_KEY") or os.environ.get("STEADFAST_API_KEY")
        self._url = f"{server}/jobs/v1/{quote(namespace, safe='')}/{quote(name, safe='')}"
        self._headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {key}"} if key else {})

    def add(self, name: str, data: Any, **options: Any) -> str:
        """Returns the job's id when it is on disk. The options are the protocol's, such as `attempts` and `delayMs`."""
        return str(self.call("add", {"name": name, "data": data, **options})["id"])

    def get(self, job_id: str) -> Json:
        jobs: list[Json] = self.call("get", {"ids": [job_id]})["jobs"]
        if not jobs:
            raise LookupError(f"the queue has no job {job_id}")
        return jobs[0]

    def result(self, job_id: str) -> Any:
        """Waits until the job has ended."""
        while (job := self.get(job_id))["state"] != "completed":
            if job["state"] == "failed":
                raise JobFailed(job.get("error"))
            time.sleep(0.2)
        return job.get("result")

    def call(self, operation: str, arguments: Json, gives_up: Callable[[], bool] | None = None) -> Json:
        """Sends any operation of the protocol, and repeats it while the server is away. It takes effect only once."""
        headers = self._headers | {"Idempotency-Key": uuid4().hex}
        request = Request(f"{self._url}/{operation}", json.dumps(arguments, allow_nan=False).encode(), headers)
        deadline = time.monotonic() + PATIENCE_SECONDS
        has_warned = False
        timeout = FIRST_TIMEOUT_SECONDS + arguments.get("waitMs", 0) / 1000
        while True:
            try:
                return _send(request, timeout)
            except Unavailable as error:
                if gives_up() if gives_up else time.monotonic() > deadline:
                    raise
                if not has_warned:
                    log.warning("Waiting for the server: %s", error)
                has_warned = True
                timeout = max(timeout, min(2 * timeout, TIMEOUT_SECONDS_MAX))
                time.sleep(0.5)


class Worker:
    """Calls `handler` with the data of one job at a time. What it returns is the result, and an exception fails the attempt.

    If the worker dies, its job runs again when the lock has ended, so a handler must be safe to repeat.
    """

    def __init__(self, queue: Queue, handler: Handler, lock_ms: int = 30_000) -> None:
        self._queue = queue
        self._handler = handler
        self._lock_ms = lock_ms
        self._stopping = Event()

    def run(self) -> None:
        """Works until `stop`. It waits for as long as the server is away."""
        while not self._stopping.is_set():
            token = uuid4().hex
            try:
                taken = self._call("take", {"token": token, "lockMs": self._lock_ms, "waitMs": WAIT_MS})
                for job in taken["jobs"]:
                    self._process(job, {"id": job["id"], "token": token})
            except Unavailable as error:
                log.warning("Stopping without the server: %s", error)

    def stop(self) -> None:
        """Lets `run` return after the current job. A signal handler or another thread may call this."""
        self._stopping.set()

    def _call(self, operation: str, arguments: Json) -> Json:
        return self._queue.call(operation, arguments, gives_up=self._stopping.is_set)

    def _process(self, job: Json, lock: Json) -> None:
        with self._renewing(lock):
            try:
                result = self._handler(job.get("data"))
            except Exception as error:  # noqa: BLE001 (any error of a handler fails the attempt)
                self._fail(job, lock, error)
                return
            try:
                self._call("complete", lock | {"result": result})
            except (Refused, TypeError, ValueError) as error:
                # The result is too large or no JSON, or the lock is lost.
                self._fail(job, lock, error)

    def _fail(self, job: Json, lock: Json, error: Exception) -> None:
        log.warning("Job %s has failed: %r", job["id"], error)
        traces = [*job.get("stackTraces", []), "".join(traceback.format_exception(error))]
        try:
            self._call("fail", lock | {"error": str(error) or repr(error), "stackTraces": traces})
        except Refused as refusal:
            log.warning("The server has not taken the report on job %s: %s", job["id"], refusal)

    @contextmanager
    def _renewing(self, lock: Json) -> Iterator[None]:
        done = Event()
        Thread(target=self._renew, args=(lock, done), daemon=True).start()
        try:
            yield
        finally:
            done.set()

    def _renew(self, lock: Json, done: Event) -> None:
        """Extends the lock until the job is done. If the lock is lost, the server refuses the worker's report."""
        while not done.wait(self._lock_ms / 3000):
            try:
                self._queue.call("extend", {"locks": [lock], "lockMs": self._lock_ms}, gives_up=done.is_set)
            except (Refused, Unavailable) as error:
                log.warning("The lock of job %s was not renewed: %s", lock["id"], error)


def _send(request: Request, timeout: float) -> Json:
    try:
        with urlopen(request, timeout=timeout) as response:
            answer: Json = json.load(response)
            return answer
    except HTTPError as error:
        kind = Unavailable if error.code in PASSING_STATUSES else Refused
        raise kind(f"{error.code} {error.read().decode(errors='replace').strip()}") from None
    except (OSError, HTTPException) as error:
        raise Unavailable(f"{request.full_url}: {error}") from None
