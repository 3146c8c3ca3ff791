"""Temporal's StreamService: Nexus operations of the system endpoint, on streams without an owner."""

import uuid

import history
import nexus
import pytest
from client import payload, refused
from google.protobuf import descriptor_pool, message_factory
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)
from http_api import get

ENDPOINT = "__temporal_system"
PACKAGE = "temporal.api.streamservice.v1"
SERVICE = f"{PACKAGE}.StreamService"
CLIENT = {"client": {"namespace": "default", "id": "me"}}
ENCRYPTED = {"metadata": {"encoding": b"binary/encrypted"}, "data": b"\xff\x00"}


class StreamError(Exception):
    pass


class Stream:
    """Calls the service by standalone operations. No SDK has its messages, so they come by reflection."""

    def __init__(self, scene, client):
        self.call = scene.call
        self.id = f"stream {uuid.uuid4().hex}"
        self.pool = descriptor_pool.DescriptorPool(
            ProtoReflectionDescriptorDatabase(client.channel)
        )

    def message(self, name):
        return message_factory.GetMessageClass(self.pool.FindMessageTypeByName(name))

    def input(self, operation, **fields):
        name = f"{PACKAGE}.{operation}Request"
        request = self.message(name)(stream_id=self.id, **fields)
        metadata = {"encoding": b"binary/protobuf", "messageType": name.encode()}
        return {"metadata": metadata, "data": request.SerializeToString()}

    def output(self, result):
        return self.message(result.metadata["messageType"].decode()).FromString(result.data)

    def start(self, operation, input_, service=SERVICE):
        id_ = uuid.uuid4().hex
        fields = {"endpoint": ENDPOINT, "service": service, "operation": operation}
        self.call("StartNexusOperationExecution", operation_id=id_, input=input_, **fields)
        return id_

    def result(self, id_):
        stage = "NEXUS_OPERATION_WAIT_STAGE_CLOSED"
        ended = self.call("PollNexusOperationExecution", operation_id=id_, wait_stage=stage)
        if ended.HasField("result"):
            return self.output(ended.result)
        failure = ended.failure
        while failure.HasField("cause"):
            failure = failure.cause
        details = self.output(failure.application_failure_info.details.payloads[0])
        reasons = details.DESCRIPTOR.fields_by_name["reason"].enum_type.values_by_number
        raise StreamError(reasons[details.reason].name)

    def __call__(self, operation, **fields):
        return self.result(self.start(operation, self.input(operation, **fields)))

    def append(self, *values, producer=CLIENT):
        records = [{"body": body(value)} for value in values]
        return self("AppendRecords", producer=producer, records=records)


def body(value):
    return value if value is ENCRYPTED else payload(value)


def attempt(number):
    at = {"attempt_scheduled_time": {"seconds": number}, "attempt": number}
    return {"workflow_activity": {"run_id": "run", "activity_id": "1", "attempt": at}}


@pytest.fixture
def stream(w, client):
    return Stream(w, client)


def test_a_stream_is_created_once(stream):
    with pytest.raises(StreamError, match="NOT_FOUND"):
        stream("ReadRecords")
    assert stream("CreateStream").created
    assert stream("DescribeStream").last_offset == b""
    policy = "STREAM_ID_CONFLICT_POLICY_USE_EXISTING"
    assert not stream("CreateStream", id_conflict_policy=policy).created
    with pytest.raises(StreamError, match="ALREADY_EXISTS"):
        stream("CreateStream")


def test_records_come_back_unchanged_and_a_browser_reads_the_same_stream(stream):
    stream("CreateStream")
    appended = stream.append({"a": 1}, ENCRYPTED, "c")
    records = stream("ReadRecords").records
    bodies = [{"metadata": dict(it.body.metadata), "data": it.body.data} for it in records]
    assert bodies == [body({"a": 1}), ENCRYPTED, body("c")]
    offsets = [record.offset for record in records]
    assert offsets == sorted(set(offsets))
    assert (offsets[0], offsets[-1]) == (appended.first_offset, appended.last_offset)
    assert stream("DescribeStream").last_offset == offsets[-1]
    page = stream("ReadRecords", after_offset=offsets[0], max_records=1).records
    assert [record.offset for record in page] == [offsets[1]]
    read = get(f"/streams/default/named/{stream.id.replace(' ', '%20')}").json
    assert (read[0], read[2]) == ({"a": 1}, "c")


def test_a_read_waits_for_the_next_record(stream):
    stream("CreateStream")
    after = stream.append("old").last_offset
    waits = stream.input("ReadRecords", after_offset=after, wait={"seconds": 60})
    reading = stream.start("ReadRecords", waits)
    appended = stream.append("new")
    # A read that has run out of time is empty, and its caller asks again.
    records = stream.result(reading).records or stream("ReadRecords", after_offset=after).records
    assert [record.offset for record in records] == [appended.last_offset]


def test_a_later_attempt_is_visible_and_fences_the_earlier_one(stream):
    stream("CreateStream")
    after = stream.append("lost", producer=attempt(1)).last_offset
    stream.append("kept", producer=attempt(2))
    with pytest.raises(StreamError, match="FENCED"):
        stream.append("late", producer=attempt(1))
    records = stream("ReadRecords").records
    assert [it.producer.workflow_activity.attempt.attempt for it in records] == [1, 2]
    assert stream("ReadRecords", after_offset=after, max_records=1).records == records[1:]


def test_bad_input_is_refused_with_its_reason(stream):
    stream("CreateStream")
    for call in (
        lambda: stream.append(),
        lambda: stream.append("x", producer={}),
        lambda: stream("ReadRecords", after_offset=b"\xff"),
        lambda: stream.result(stream.start("ReadRecords", payload("json"))),
    ):
        with pytest.raises(StreamError, match="INVALID_ARGUMENT"):
            call()
    with pytest.raises(StreamError, match="UNSUPPORTED"):
        stream.result(stream.start("Truncate", payload(None)))
    with refused("NOT_FOUND", contains=ENDPOINT, detail="NotFoundFailure"):
        stream.start("CreateStream", payload(None), service="other")


def test_a_workflow_appends(w, stream):
    stream("CreateStream")
    producer = {"workflow": {"run_id": "run", "workflow_task_id": 0}}
    input_ = stream.input("AppendRecords", producer=producer, records=[{"body": body("x")}])
    w.begin(nexus.schedule(ENDPOINT, service=SERVICE, operation="AppendRecords", input=input_))
    appended = stream.output(history.attributes(w.wait_for("NexusOperationCompleted")).result)
    assert [record.offset for record in stream("ReadRecords").records] == [appended.last_offset]
