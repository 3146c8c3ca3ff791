import os

from temporalio.client import Client
from temporalio.envconfig import ClientConfig
from temporalio.service import KeepAliveConfig

TASK_QUEUE = "greetings-python"
# Leaves a silent node of a cluster after 4 seconds, not after 45. Temporal's own server refuses such frequent pings.
KEEP_ALIVE = KeepAliveConfig(interval_millis=2000, timeout_millis=2000)


async def connect() -> Client:
    """Reads STEADFAST_ADDRESS, STEADFAST_NAMESPACE, STEADFAST_API_KEY and the variables for TLS. Temporal's names come first."""
    variables = {name: value for name, value in os.environ.items() if value}
    for name in ("ADDRESS", "NAMESPACE", "API_KEY"):
        if value := variables.get(f"STEADFAST_{name}"):
            variables.setdefault(f"TEMPORAL_{name}", value)
    config = ClientConfig.load_client_connect_config(disable_file=True, override_env_vars=variables)
    config.setdefault("target_host", "127.0.0.1:7233")
    return await Client.connect(**config, keep_alive_config=KEEP_ALIVE)
