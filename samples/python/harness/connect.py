"""Connects to a server that may still be starting."""

import asyncio
import time

from temporalio.client import Client
from temporalio.service import KeepAliveConfig, RPCError

# Leaves a silent node of a cluster after 4 seconds, not after 45. Temporal's own server refuses such frequent pings.
KEEP_ALIVE = KeepAliveConfig(interval_millis=2000, timeout_millis=2000)


async def connect(address: str, namespace: str) -> Client:
    """Tries to connect for half a minute, because the server may still be starting."""
    deadline = time.monotonic() + 30
    while True:
        try:
            return await Client.connect(address, namespace=namespace, keep_alive_config=KEEP_ALIVE)
        except (RPCError, RuntimeError):
            if time.monotonic() > deadline:
                raise
            await asyncio.sleep(0.3)
