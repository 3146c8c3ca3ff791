import subprocess

import pytest
from own_server import binary
from projects import environment
from secured import ADMIN_KEY, Secured


@pytest.fixture
def secured():
    """The variables for a server with access control, with a key for its namespace `shop`."""
    with Secured("--in-memory", "-n", "shop") as server:

        def create_key(name, *flags):
            command = [binary(), "access", "create-key", name, "--role", "shop:write", *flags]
            admin = environment(TEMPORAL_ADDRESS=server.address, TEMPORAL_API_KEY=ADMIN_KEY, TEMPORAL_TLS="false")
            return subprocess.check_output(command, env=admin, text=True).strip()

        yield {
            "TEMPORAL_ADDRESS": server.address,
            "STEADFAST_URL": f"http://{server.http_address}",
            "TEMPORAL_NAMESPACE": "shop",
            "TEMPORAL_API_KEY": create_key("hello"),
            "INNGEST_SIGNING_KEY": create_key("hello-signing", "--for", "signing"),
        }
