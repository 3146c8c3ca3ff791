"""Runs BullMQ's queues on a Steadfast server in place of Redis. Call `register` before the first queue is made."""

import os
import ssl

from ._backend import SteadfastBackend
from ._connection import Server
from ._destination import destination
from ._errors import RefusedError, UnreachableError, UnsupportedError
from ._link import ApiKey
from ._plug import plug_in
from ._steps import StepContext, step

__all__ = ["RefusedError", "SteadfastBackend", "StepContext", "UnreachableError", "UnsupportedError", "register", "step"]


def register(
    url: str | None = None,
    *,
    namespace: str | None = None,
    api_key: ApiKey | None = None,
    tls: ssl.SSLContext | None = None,
    timeout_ms: float | None = None,
) -> None:
    """Lets each Queue, Worker, FlowProducer, QueueEvents and QueueEventsProducer that is made from now on use Steadfast.

    Args:
        url: The server's HTTP port. The default is `STEADFAST_JOBS_URL`, `STEADFAST_URL`, or `http://127.0.0.1:7243`.
        namespace: The default is `STEADFAST_JOBS_NAMESPACE`, `STEADFAST_NAMESPACE` if the URL comes from `STEADFAST_URL`, or `default`.
        api_key: A key or a JWT, or a function that returns one for each new connection. The default is `STEADFAST_API_KEY`.
        tls: For an `https` URL with your own authority, or with a certificate of the client.
        timeout_ms: How long a call of a producer waits for a server that is away. The default is 30 seconds, or 5 minutes
            beside a worker.

    Raises:
        ValueError: An option is wrong.
        RuntimeError: The program has made a queue already, which uses Redis.
    """
    url, namespace = destination(url, namespace)
    server = Server(
        url=url,
        namespace=namespace,
        api_key=os.environ.get("STEADFAST_API_KEY") if api_key is None else api_key,
        tls=tls,
        timeout_ms=timeout_ms,
    )
    plug_in(server)
