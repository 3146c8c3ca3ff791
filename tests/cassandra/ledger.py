"""A load that remembers what was acknowledged."""

import random
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

import commands
import grpc
from client import PATIENCE, Client, eventually, payloads, values_of
from keyspaces import metric
from scene import Scene

LARGE = 400_000
_BYTES_PER_SECOND = 500_000
_SIGNALS = 3
_PASSING = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


class _Stopped(Exception):
    pass


class Ledger:
    """In its `with` block, it starts and signals workflows through each node. Each call has `size` random digits."""

    def __init__(self, nodes, size=500):
        self._nodes, self._size = nodes, size
        self._stopped = threading.Event()
        # The workflow id and the number of each call. The start has 0.
        self.acknowledged = []
        self.refusals = []

    def __enter__(self):
        self._pool = ThreadPoolExecutor(len(self._nodes))
        self._writers = [self._pool.submit(self._write, Client(node.address)) for node in self._nodes]
        return self

    def __exit__(self, *_):
        self._stopped.set()
        self._pool.shutdown()
        for writer in self._writers:
            if not isinstance(writer.exception(), _Stopped):
                writer.result()

    def progress(self, calls=16):
        """Waits for so many more calls, with new patience for each."""
        first = len(self.acknowledged)
        for count in range(first, first + calls):
            eventually(lambda count=count: len(self.acknowledged) > count)

    def fill(self):
        """With LARGE calls: waits until 20 MB are written, and each node has made a checkpoint."""
        self.progress(50)
        eventually(lambda: all(self.checkpoints()), 2 * PATIENCE, every=1)
        self.progress(4)

    def checkpoints(self):
        return metric(self._nodes, "steadfast_cassandra_checkpoints_total")

    def check(self, node, count=None):
        """The first `count` calls, or all, are in the histories once and in the list. The last workflows can finish."""
        scene, last_calls = Scene(node.client()), dict(self.acknowledged[:count])
        assert last_calls
        for id_, last in last_calls.items():
            found = [value for event in scene.events(workflow_id=id_) for value in _inputs(event)]
            assert len(found) > last, f"{id_} has lost calls"
            assert found == [self._value(id_, number) for number in range(len(found))], f"{id_} has wrong calls"
        assert not (missing := last_calls.keys() - set(_listed(scene.client))), missing
        for id_ in list(last_calls)[-5:]:
            scene.complete(scene.poll({"name": id_}), commands.complete())
            assert scene.status(workflow_id=id_) == "COMPLETED"

    def _value(self, id_, number):
        return random.Random(f"{id_} {number}").randbytes(self._size // 2).hex()

    def _write(self, client):
        while True:
            scene = Scene(client)
            for number in range(1 + _SIGNALS):
                fields = {"request_id": uuid.uuid4().hex, "input": payloads(self._value(scene.id, number))}
                if number == 0:
                    self._repeat(scene.start, task_queue={"name": scene.id}, **fields)
                else:
                    self._repeat(scene.signal, **fields)
                self.acknowledged.append((scene.id, number))

    def _repeat(self, call, **fields):
        while not self._stopped.wait(max(0.2, self._size / _BYTES_PER_SECOND)):
            try:
                return call(**fields)
            except grpc.RpcError as error:
                if error.code() not in _PASSING:
                    raise
                self.refusals.append(error.details())
        raise _Stopped


def _inputs(event):
    started, signaled = event.workflow_execution_started_event_attributes, event.workflow_execution_signaled_event_attributes
    return values_of(started.input) + values_of(signaled.input)


def _listed(client):
    token = b""
    while True:
        page = client("ListWorkflowExecutions", next_page_token=token)
        yield from (it.execution.workflow_id for it in page.executions)
        if not (token := page.next_page_token):
            return
