"""Producers and workers of BullMQ, which check at the end that no job was lost or doubled."""

import json
import subprocess
from contextlib import contextmanager
from pathlib import Path

from client import PATIENCE

TESTS = Path(__file__).parents[2] / "clients/bullmq/test"


@contextmanager
def job_load(http_address, program="load.js"):
    """Yields a function that waits until the program has printed two more lines."""
    command = ["node", TESTS / program, f"http://{http_address}"]
    load = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def progress():
        # The first read gets the lines from before this call.
        for _ in range(3):
            assert load.stdout.read(1 << 16), "the load has failed"

    try:
        yield progress
        load.communicate(timeout=120)
        assert load.returncode == 0
    finally:
        load.kill()


@contextmanager
def bullmq_worker(http_address, queue):
    """Runs `worker.js`. Yields a list, which has the data of all its jobs at the end."""
    command = ["node", TESTS / "worker.js", f"http://{http_address}", queue]
    worker, ran = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE), []
    try:
        yield ran
        ran.extend(map(json.loads, worker.communicate(timeout=PATIENCE)[0].splitlines()))
    finally:
        worker.kill()
