"""Invalid requests to every RPC, generated from its definition.

Each is the RPC's usual request with one error. May depend on the suite's client.
"""


import grpc
from google.protobuf.descriptor import FieldDescriptor as Field

from client import _METHODS, Error
from deadlines import answer_in_time
from normal import Names

# This is longer than any id, name or reason may be.
TOO_LONG = "x" * 1001
NO_VALUE = 99
DEPTH = 3
PATIENCE = 15
# The timeout of polls, because there are no tasks.
POLL = 1
# The server does not look into these messages.
CLOSED = {
    "temporal.api.common.v1.Payload",
    "temporal.api.common.v1.Payloads",
    "temporal.api.failure.v1.Failure",
    "temporal.api.history.v1.HistoryEvent",
}
# The values of a usual request, by the name of the field.
PLAIN_TEXTS = {
    "identity": "sweep",
    "reason": "why",
    "request_id": "request",
    "task_queue": "queue",
    "signal_name": "signal",
    "query": 'WorkflowId = "w"',
    "build_id": "build",
    "worker_instance_key": "worker",
    "endpoint": "endpoint",
    "service": "service",
    "operation": "operation",
    "name": "name",
}
SHARED = {"run_id", "request_id", "build_id"}
# These change a namespace, so each gets its own.
OF_ITS_OWN = {"RegisterNamespace", "DeprecateNamespace", "DeleteNamespace"}
PLAIN_MESSAGES = {
    "task_queue": {"name": "queue"},
    "workflow_type": {"name": "Type"},
    "activity_type": {"name": "Type"},
    "start_to_close_timeout": {"seconds": 10},
    "workflow_execution_retention_period": {"seconds": 86400},
}


def methods():
    return sorted(_METHODS)


def plain(name, namespace, number):
    """The usual request of an RPC, with its own ids."""
    path, messages = _METHODS[name]
    request = getattr(messages, name + "Request")()
    own = f"{name}-{number}"
    for field in request.DESCRIPTOR.fields:
        if field.is_repeated or field.containing_oneof:
            continue
        if field.type == Field.TYPE_STRING:
            value = PLAIN_TEXTS.get(field.name)
            if field.name == "namespace":
                value = {"UpdateNamespace": f"{namespace}-other"}.get(name, namespace)
                value = f"{namespace}-{own}" if name in OF_ITS_OWN else value
            elif field.name == "deployment_name" or field.name.endswith("_id") and field.name not in SHARED:
                value = own
            if value:
                setattr(request, field.name, value)
        elif field.type == Field.TYPE_MESSAGE and field.name in ("execution", "workflow_execution"):
            getattr(request, field.name).workflow_id = own
        elif field.type == Field.TYPE_MESSAGE and field.name in PLAIN_MESSAGES:
            for key, value in PLAIN_MESSAGES[field.name].items():
                setattr(getattr(request, field.name), key, value)
    return request


def paths(descriptor, depth=DEPTH):
    """Yields the paths of all fields in a message, including nested ones."""
    for field in descriptor.fields:
        if field.type != Field.TYPE_MESSAGE:
            yield [field]
        elif field.message_type.full_name == "google.protobuf.Duration":
            yield [field]
        elif field.message_type.GetOptions().map_entry or field.message_type.full_name in CLOSED:
            continue
        elif depth > 1 and not field.message_type.full_name.startswith("google."):
            for path in paths(field.message_type, depth - 1):
                yield [field, *path]


def put(message, path, value):
    *holders, field = path
    for holder in holders:
        inner = getattr(message, holder.name)
        message = inner.add() if holder.is_repeated else inner
    if field.is_repeated:
        getattr(message, field.name).append(value)
    elif field.type == Field.TYPE_MESSAGE:
        getattr(message, field.name).CopyFrom(value)
    else:
        setattr(message, field.name, value)


def wrong_values(field):
    if field.type == Field.TYPE_STRING:
        return [("too long", TOO_LONG)]
    if field.type == Field.TYPE_ENUM:
        return [("no value", NO_VALUE)]
    if field.type == Field.TYPE_MESSAGE and not field.is_repeated:
        return [("negative", field.message_type._concrete_class(seconds=-1))]
    return []


def cases(name, namespace):
    """Yields the requests for an RPC: (error, bytes)."""
    request = plain(name, namespace, 0)
    descriptor = request.DESCRIPTOR
    yield "empty", b""
    yield "plain", request.SerializeToString()
    # These bytes are field 9999 with a number.
    yield "unknown field", plain(name, namespace, 1).SerializeToString() + b"\xf8\xf0\x04\x01"
    yield "cut off", plain(name, namespace, 2).SerializeToString() + b"\x0a"
    texts = [field for field in descriptor.fields if field.type == Field.TYPE_STRING]
    for field in texts[:1]:
        tag = field.number << 3 | 2
        key = bytes([tag]) if tag < 128 else bytes([tag & 127 | 128, tag >> 7])
        yield f"{field.name} not UTF-8", key + b"\x01\xff"
    if "namespace" in descriptor.fields_by_name and name not in OF_ITS_OWN:
        yield "no such namespace", plain(name, "gone", 3).SerializeToString()
    number = 3
    for path in paths(descriptor):
        for what, value in wrong_values(path[-1]):
            number += 1
            request = plain(name, namespace, number)
            try:
                put(request, path, value)
            except ValueError:
                # The library refuses unknown values for this enum.
                continue
            yield f"{'.'.join(field.name for field in path)} {what}", request.SerializeToString()


def ask(client, name, sent):
    """Returns the comparable answer."""
    path, _ = _METHODS[name]
    is_poll = name.startswith("Poll") and name.endswith("TaskQueue")
    try:
        if is_poll:
            answer_in_time(client, lambda: client.raw(path, sent, name, timeout=POLL))
        else:
            client.raw(path, sent, name, timeout=PATIENCE).result()
    except grpc.RpcError as error:
        error = Error(error)
        if error.code == "DEADLINE_EXCEEDED":
            return {"code": "waits"}
        names = Names()
        return {
            "code": error.code,
            "message": names.text(error.message),
            "details": [type(detail).__name__ for detail in error.details],
        }
    return {"code": "waits" if is_poll else "OK"}
