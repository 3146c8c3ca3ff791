from temporalio.client import Client
from temporalio.envconfig import ClientConfig
from temporalio.service import KeepAliveConfig

TASK_QUEUE = "greetings"
# Leaves a silent node of a cluster after 4 seconds, not after 45. Temporal's own server refuses such frequent pings.
KEEP_ALIVE = KeepAliveConfig(interval_millis=2000, timeout_millis=2000)


async def connect() -> Client:
    """Reads TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_API_KEY and the variables for TLS."""
    config = ClientConfig.load_client_connect_config(disable_file=True)
    config.setdefault("target_host", "127.0.0.1:7233")
    return await Client.connect(**config, keep_alive_config=KEEP_ALIVE)
