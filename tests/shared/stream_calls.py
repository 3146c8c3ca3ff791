"""The RPCs of streams and the others of our own service, over gRPC. No SDK has their messages, so they come by reflection. May depend on `client`."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

import grpc
from client import CALL_TIMEOUT, Client
from google.protobuf import descriptor_pool, message_factory
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)
from grpc_status import rpc_status

PACKAGE = "steadfast.api.v1"
WAIT = {"seconds": 20}


@cache
def _pool(client: Client) -> Any:
    return descriptor_pool.DescriptorPool(ProtoReflectionDescriptorDatabase(client.channel))


def _type(client: Client, name: str) -> Any:
    return message_factory.GetMessageClass(_pool(client).FindMessageTypeByName(f"{PACKAGE}.{name}"))


def own_future(client: Client, rpc: str, **fields: Any) -> Any:
    request = _type(client, f"{rpc}Request")(**{"namespace": client.namespace, **fields})
    decode = _type(client, f"{rpc}Response").FromString
    call = client.channel.unary_unary(f"/{PACKAGE}.SteadfastService/{rpc}", response_deserializer=decode)
    return call.future(request.SerializeToString(), timeout=CALL_TIMEOUT)


def messages(*texts: str) -> list[dict[str, bytes]]:
    return [{"data": text.encode()} for text in texts]


def texts_of(page: Any) -> list[str]:
    """A mark is shown as `retry` with its attempt."""
    return [it.message.data.decode() if it.HasField("message") else f"retry {it.producer.attempt}" for it in page.entries]


class Stream:
    """`stream("ReadStream", offset="now")` makes a call about the stream with this address."""

    def __init__(self, client: Client, **address: str) -> None:
        self.client, self.namespace, self.address = client, client.namespace, {"name": "s", **address}

    def future(self, rpc: str, **fields: Any) -> Any:
        return own_future(self.client, rpc, namespace=self.namespace, stream=self.address, **fields)

    def __call__(self, rpc: str, **fields: Any) -> Any:
        return self.future(rpc, **fields).result()

    def create(self, *texts: str, **fields: Any) -> "Stream":
        assert self("CreateStream", messages=messages(*texts), **fields).created
        return self

    def append(self, *texts: str, **fields: Any) -> Any:
        return self("AppendStream", messages=messages(*texts), **fields)

    def texts(self, **fields: Any) -> list[str]:
        return texts_of(self("ReadStream", **fields))

    @contextmanager
    def refused(self, code: str, reason: str | None, contains: str = "") -> Iterator[None]:
        try:
            yield
        except grpc.RpcError as error:
            refusal, status = _type(self.client, "StreamRefusal"), rpc_status.from_call(error)
            reasons = [refusal.Reason.Name(refusal.FromString(it.value).reason) for it in status.details] if status else []
            assert (error.code().name, reasons) == (code, [f"REASON_{reason}"] if reason else []), error.details()
            assert contains in error.details()
        else:
            raise AssertionError(f"not refused; expected {code} {reason}")
