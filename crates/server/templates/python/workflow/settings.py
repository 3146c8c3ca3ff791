from temporalio.client import Client
from temporalio.envconfig import ClientConfig

TASK_QUEUE = "greetings"


async def connect() -> Client:
    """Reads TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_API_KEY and the variables for TLS."""
    config = ClientConfig.load_client_connect_config(disable_file=True)
    config.setdefault("target_host", "127.0.0.1:7233")
    return await Client.connect(**config)
