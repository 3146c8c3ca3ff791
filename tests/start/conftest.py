import subprocess

import pytest
from own_server import binary, free_port
from projects import Script, environment

ADMIN_KEY = "a-key-that-only-this-test-uses-0123456789"


@pytest.fixture
def secured():
    """The variables for a server with access control, with a key for its namespace `shop`."""
    address, url = f"127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}"
    ports = ["--port", address.rsplit(":")[-1], "--http-port", url.rsplit(":")[-1], "--ui-port", "0"]

    def create_key(name, *flags):
        command = [binary(), "access", "create-key", name, "--role", "shop:write", *flags]
        admin = environment(TEMPORAL_ADDRESS=address, TEMPORAL_API_KEY=ADMIN_KEY, TEMPORAL_TLS="false")
        return subprocess.check_output(command, env=admin, text=True).strip()

    with Script([binary(), "dev", "--in-memory", "--auth", "-n", "shop", *ports], {"STEADFAST_ADMIN_KEY": ADMIN_KEY}) as server:
        server.prints("HTTP:")
        yield {
            "TEMPORAL_ADDRESS": address,
            "STEADFAST_URL": url,
            "TEMPORAL_NAMESPACE": "shop",
            "TEMPORAL_API_KEY": create_key("hello"),
            "INNGEST_SIGNING_KEY": create_key("hello-signing", "--for", "signing"),
        }
