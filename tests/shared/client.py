"""A raw gRPC client for all suites. It makes calls by name and turns errors into values.

May depend on the generated message types and on grpc, but not on other files of the suites.
"""

import asyncio
import json
import os
import time
from collections.abc import Sized
from contextlib import contextmanager

import grpc
from google.protobuf.duration_pb2 import Duration
from grpc_status import rpc_status
from temporalio.api.errordetails.v1 import message_pb2 as errordetails
from temporalio.api.failure.v1 import message_pb2 as failures
from temporalio.api.operatorservice.v1 import request_response_pb2 as operator_messages
from temporalio.api.operatorservice.v1 import service_pb2 as operator_service
from temporalio.api.workflowservice.v1 import request_response_pb2 as workflow_messages
from temporalio.api.workflowservice.v1 import service_pb2 as workflow_service

ADDRESS = os.environ.get("STEADFAST_ADDRESS", "127.0.0.1:7233")
# Whether the server under test is the reference, and not Steadfast.
IS_REFERENCE = bool(os.environ.get("WIRE_REFERENCE"))
WORKFLOW_SERVICE = "temporal.api.workflowservice.v1.WorkflowService"
OPERATOR_SERVICE = "temporal.api.operatorservice.v1.OperatorService"
# The seconds that a test waits for something that must happen. A quiet machine needs a few for anything.
PATIENCE = 90
CALL_TIMEOUT = PATIENCE
# The seconds of a timer or a timeout that must not fire during a test.
HOUR = 3600
# The timeout of workflow tasks, unless a test names another. It is the longest that a server allows.
TASK_TIMEOUT = {"seconds": 120}

_METHODS = {
    name: (f"/{service}/{name}", messages)
    for service, descriptor, messages in (
        (WORKFLOW_SERVICE, workflow_service.DESCRIPTOR, workflow_messages),
        (OPERATOR_SERVICE, operator_service.DESCRIPTOR, operator_messages),
    )
    for name in descriptor.services_by_name[service.rsplit(".", 1)[1]].methods_by_name
}


class Client:
    """A connection. `client("SignalWorkflowExecution", signal_name="s", ...)` makes a call.

    Fields are keywords, messages are dicts, and enums are names. `namespace` has a default.
    """

    def __init__(self, address=ADDRESS, namespace="default"):
        # Each client has its own connection. By default, all channels of a process would share one.
        options = [
            ("grpc.max_send_message_length", -1),
            ("grpc.max_receive_message_length", -1),
            ("grpc.use_local_subchannel_pool", 1),
        ]
        self.channel = grpc.insecure_channel(address, options=options)
        self.namespace = namespace

    def __call__(self, name, timeout=CALL_TIMEOUT, metadata=(), **fields):
        return self.future(name, timeout, metadata, **fields).result()

    def future(self, name, timeout=CALL_TIMEOUT, metadata=(), **fields):
        """Starts the call and returns its future, so that a test can make other calls meanwhile."""
        path, messages = _METHODS[name]
        request_type = getattr(messages, name + "Request")
        if "namespace" in request_type.DESCRIPTOR.fields_by_name:
            fields.setdefault("namespace", self.namespace)
        return self.raw(path, request_type(**fields).SerializeToString(), name, timeout, metadata)

    def raw(self, path, request_bytes, response_name=None, timeout=CALL_TIMEOUT, metadata=()):
        """Sends raw bytes to a method path. Tests call this for requests that no client would send."""
        decode = None
        if response_name is not None:
            decode = getattr(_METHODS[response_name][1], response_name + "Response").FromString
        call = self.channel.unary_unary(path, response_deserializer=decode)
        return call.future(request_bytes, timeout=timeout, metadata=metadata)


class Error:
    """A refused call: the name of its `code`, its `message` and its `details`. `detail` is the only detail."""

    def __init__(self, error):
        self.code = error.code().name
        self.message = error.details()
        status = rpc_status.from_call(error)
        self.details = [unpack(any_) for any_ in status.details] if status else []

    @property
    def detail(self):
        assert len(self.details) == 1, f"one detail expected: {self}"
        return self.details[0]

    def __str__(self):
        names = [type(detail).__name__ for detail in self.details]
        return f"{self.code} {self.message[:400]!r} {names}"


def unpack(any_):
    """The message inside an `Any`, by its type name."""
    name = any_.type_url.rsplit(".", 1)[1]
    module = errordetails if hasattr(errordetails, name) else failures
    message = getattr(module, name)()
    assert any_.Unpack(message), any_.type_url
    return message


@contextmanager
def refused(code, message=None, detail=None, contains=None, prefix=None):
    """Checks that a call in the block is refused with this code, this text and this type of detail. None means no
    detail, and "any" allows all details. Returns the `Error`."""
    caught = {}

    class Later:
        def __getattr__(self, name):
            return getattr(caught["error"], name)

    problem = None
    try:
        yield Later()
        problem = f"not refused; expected {code} {message or contains or prefix!r}"
    except grpc.RpcError as rpc_error:
        error = caught["error"] = Error(rpc_error)
        wanted_details = None if detail == "any" else [detail] if detail else []
        if not (
            error.code == code
            and (message is None or error.message == message)
            and (contains is None or contains in error.message)
            and (prefix is None or error.message.startswith(prefix))
            and wanted_details in (None, [type(d).__name__ for d in error.details])
        ):
            problem = f"{error}\n expected {code} {message or contains or prefix!r} {detail}"
    if problem:
        raise AssertionError(problem) from None


def eventually(check, timeout=PATIENCE, every=0.05, despite=()):
    """Calls `check` until it returns a value other than None, False or an empty one, without an AssertionError. Returns this
    value. `despite` has more types of errors that only mean "not yet". `check` waits for a state: it never repeats an experiment."""
    deadline = time.monotonic() + timeout
    while True:
        try:
            value = check()
            is_empty = isinstance(value, Sized) and len(value) == 0
            assert value is not None and value is not False and not is_empty, "the condition was not fulfilled in time"
            return value
        except (AssertionError, *despite):
            if time.monotonic() > deadline:
                raise
        time.sleep(every)


async def until(check, timeout=PATIENCE):
    """For async tests: calls `check`, which may be async, until it returns a true value. Returns this value."""
    deadline = time.monotonic() + timeout
    while True:
        value = check()
        if asyncio.iscoroutine(value):
            value = await value
        if value:
            return value
        assert time.monotonic() < deadline, "the condition was not fulfilled in time"
        await asyncio.sleep(0.05)


def payload(value, **metadata):
    encoded = {"encoding": b"json/plain", **{k: v.encode() for k, v in metadata.items()}}
    return {"metadata": encoded, "data": json.dumps(value).encode()}


def payloads(*values):
    return {"payloads": [payload(value) for value in values]}


def value_of(payload_):
    return json.loads(payload_.data) if payload_.data else None


def values_of(payloads_):
    return [value_of(p) for p in payloads_.payloads]


def seconds(number):
    duration = Duration()
    duration.FromNanoseconds(round(number * 1_000_000_000))
    return duration


def application_failure(
    message="boom", type_="", non_retryable=False, next_retry_delay=None, **more
):
    info = {"type": type_, "non_retryable": non_retryable}
    if next_retry_delay is not None:
        info["next_retry_delay"] = seconds(next_retry_delay)
    return {"message": message, "application_failure_info": info, **more}
