"""`steadfast health`, the health check of the image."""

import signal
import subprocess

import pytest
from certificates import authority
from client import PATIENCE
from own_server import Server, binary
from secured import Secured

pytestmark = pytest.mark.own_server


def health(*flags, **variables):
    return subprocess.run([binary(), "health", *map(str, flags)], env=variables, capture_output=True, text=True, timeout=PATIENCE, check=False)


def test_it_needs_no_key_and_reads_the_servers_settings(tmp_path):
    with Secured("--in-memory", "--headless") as server:
        port = server.ports[1]
        (tmp_path / "server.toml").write_text(f'http-port = {port}\nip = "0.0.0.0"\nauth = true\n')
        assert health("--timeout", "1m", STEADFAST_HTTP_PORT=str(port)).stdout == f"The server at {server.http_address} is ready.\n"
        assert health("--timeout", "1m", "--config", tmp_path / "server.toml", "--live").stdout.endswith("is healthy.\n")
        assert "WARN" not in server.log()
        server.child.send_signal(signal.SIGSTOP)
        assert health("--http-port", port, "--timeout", "1s").returncode == 1
    down = health("--http-port", port)
    assert down.returncode == 1 and "no server answers" in down.stderr


@pytest.mark.needs("openssl")
def test_it_needs_no_certificate(tmp_path):
    ca = authority(tmp_path, "ca")
    own = ca.issue("steadfast.example.com", "DNS:steadfast.example.com")
    tls = ["--tls-cert-file", own.cert, "--tls-key-file", own.key, "--tls-client-ca-file", ca.cert]
    with Server("--in-memory", "--headless", *tls) as server:
        assert health("--timeout", "1m", "--http-port", server.ports[1]).returncode == 0
