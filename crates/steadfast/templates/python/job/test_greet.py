from collections.abc import Iterator
from threading import Thread
from uuid import uuid4

import pytest
from greet import greet
from jobs import JobFailed, Queue, Worker


@pytest.fixture
def queue() -> Iterator[Queue]:
    """A new queue with a worker."""
    queue = Queue(f"test-{uuid4()}")
    worker = Worker(queue, greet)
    thread = Thread(target=worker.run)
    thread.start()
    yield queue
    worker.stop()
    thread.join()


def test_a_job_greets(queue: Queue) -> None:
    assert queue.result(queue.add("greet", {"name": "Grace"})) == "Greeted Grace"


def test_a_job_without_a_name_fails_after_all_its_attempts(queue: Queue) -> None:
    job_id = queue.add("greet", {}, attempts=2)
    with pytest.raises(JobFailed, match="no name"):
        queue.result(job_id)
    assert queue.get(job_id)["attemptsMade"] == 2
