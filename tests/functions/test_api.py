"""The RPCs of events, functions and limit rules, over gRPC."""

import json

import grpc
import pytest
from client import eventually
from google.protobuf import descriptor_pool, message_factory
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase

NO_RUN = "01ARZ3NDEKTSV4RRFFQ69G5FAV"


@pytest.fixture
def call(shop):
    channel = shop.server.client.channel
    service = descriptor_pool.DescriptorPool(ProtoReflectionDescriptorDatabase(channel)).FindServiceByName("steadfast.api.v1.SteadfastService")

    def call(rpc, **fields):
        method = service.methods_by_name[rpc]
        request, response = map(message_factory.GetMessageClass, (method.input_type, method.output_type))
        sent = request(namespace="default", **fields).SerializeToString()
        return response.FromString(channel.unary_unary(f"/{service.full_name}/{rpc}")(sent))

    return call


def test_runs_are_listed_canceled_and_run_again(call):
    function = {"id": "f", "triggers": [{"event": "e"}], "steps": {"step": {"runtime": {"url": "http://127.0.0.1:1/"}}}}
    app = {"name": "a", "url": "http://127.0.0.1:1/", "functions_json": json.dumps([function])}
    assert [call("RegisterApp", app=app).has_changed for _ in range(2)] == [True, False]
    ids = call("SendEvents", json=json.dumps([{"name": "e", "data": {"n": n}} for n in range(3)])).ids
    assert [event.id for event in call("ListEvents", condition="event.data.n > 0").events] == ids[:0:-1]
    eventually(lambda: len(call("ListFunctionRuns", function_id="f").runs) == 3)
    first = call("DescribeEvent", id=ids[0]).event.outcomes[0].run_id
    call("CancelFunctionRun", function_run_id=first, reason="by mistake")
    assert "by mistake" in call("DescribeFunctionRun", function_run_id=first).run.output_json
    cancellation = call("CreateCancellation", cancellation={"function_id": "f"}).cancellation
    eventually(lambda: call("ListFunctions", includes_counts=True).functions[0].canceled_count == 3)
    assert list(call("ListCancellations").cancellations) == [cancellation]
    call("DeleteCancellation", id=cancellation.id)
    again = call("RerunFunction", function_run_id=first).function_run_id
    assert call("DescribeFunctionRun", function_run_id=again).run.event_ids == [ids[0]]
    call("DeleteApp", name="a")
    assert not call("ListFunctions").functions and not call("ListCancellations").cancellations


@pytest.mark.parametrize(
    "rpcs, rule",
    [
        (("SetEventRule", "ListEventRules", "DeleteEventRule"), {"event": "e", "workflow_type": "W", "task_queue": "q"}),
        (("SetLimitRule", "ListLimitRules", "DeleteLimitRule"), {"subject": "SUBJECT_WORKFLOWS", "rate": 1}),
    ],
)
def test_rules_are_replaced_by_name_and_survive_a_restart(shop, call, rpcs, rule):
    put, read, delete = rpcs
    for name in "bab":
        call(put, rule={"name": name, **rule})
    shop.restart()
    assert [it.name for it in eventually(lambda: call(read), despite=(grpc.RpcError,)).rules] == ["a", "b"]
    call(delete, name="a")
    assert [it.name for it in call(read).rules] == ["b"]


def test_bad_requests_get_their_codes(call):
    for rpc, fields, code in [
        ("SendEvents", {"json": '[{"name": "good"}, {"name": "inngest/function.failed"}]'}, "INVALID_ARGUMENT"),
        ("SendEvents", {"json": '{"name": "e", "data": 7}'}, "INVALID_ARGUMENT"),
        ("ListEvents", {"condition": "event.("}, "INVALID_ARGUMENT"),
        ("SyncApp", {"url": "file:///etc/passwd"}, "INVALID_ARGUMENT"),
        ("DescribeEvent", {"id": NO_RUN}, "NOT_FOUND"),
        ("DescribeFunctionRun", {"function_run_id": "no id"}, "NOT_FOUND"),
        ("CheckpointFunctionRun", {"function_run_id": NO_RUN, "token": "0" * 32, "steps_json": "[]"}, "NOT_FOUND"),
        ("AnnotateFunctionRun", {"function_run_id": NO_RUN, "metadata_json": "{"}, "INVALID_ARGUMENT"),
        ("StartEndpointRun", {"function_run_id": NO_RUN, "checkpoint_json": '{"event": {"data": {"domain": "file://"}}}'}, "INVALID_ARGUMENT"),
        ("AppendEndpointStream", {"function_run_id": NO_RUN, "number": 1, "text": ":\n\n"}, "NOT_FOUND"),
        ("PollEndpointRun", {"function_run_id": NO_RUN}, "NOT_FOUND"),
        ("SignalFunctionRun", {"signal": "s", "data_json": "{"}, "INVALID_ARGUMENT"),
        ("RespondConnectCall", {"reply": b"\xff"}, "INVALID_ARGUMENT"),
        ("PublishRealtime", {"channel": "c", "topics": ["t"], "messages": ["no JSON"]}, "INVALID_ARGUMENT"),
        ("DeleteLimitRule", {"name": "none"}, "NOT_FOUND"),
    ]:
        with pytest.raises(grpc.RpcError) as refusal:
            call(rpc, **fields)
        assert refusal.value.code().name == code, (rpc, refusal.value.details())
    assert not call("ListEvents").events
