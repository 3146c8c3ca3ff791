"""Each client of the server takes the private certificates that curl takes, and no others."""

import shutil
import ssl
import subprocess
import threading
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from certificates import authority
from client import PATIENCE
from own_server import Server, binary
from receivers import Smtp


class EmptyBucket(BaseHTTPRequestHandler):
    """It also serves as a webhook."""

    def do_GET(self):
        body = b"<ListBucketResult></ListBucketResult>"
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        self.do_GET()


@contextmanager
def https(certificate):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate.cert, certificate.key)
    with ThreadingHTTPServer(("127.0.0.1", 0), EmptyBucket) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield f"https://localhost:{server.server_port}"
        finally:
            server.shutdown()


def run(*command, **env):
    return subprocess.run(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE, check=False)


def list_bucket(url, **env):
    keys = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_ENDPOINT_URL": url}
    return run(binary(), "cold", "find", "--cold-store", "s3://bucket", **keys, **env)


def below(trusted):
    return trusted, trusted.issue("server", "DNS:localhost")


# Each makes the trusted certificate, and that of the server.
GOOD = {
    "self-signed": lambda ca: [authority(ca.cert.parent, "server", "-addext", "subjectAltName=DNS:localhost")] * 2,
    "only a common name": lambda ca: (ca, ca.issue("localhost", key="rsa")),
    "version 1": lambda ca: (ca, ca.issue("middle", key="rsa", is_ca=True).issue_version_1("localhost")),
    "P-521": lambda ca: [authority(ca.cert.parent, "localhost", key="p521")] * 2,
    "a trusted intermediate": lambda ca: below(ca.issue("middle", is_ca=True)),
}
BAD = {
    "another self-signed one": lambda ca: [authority(ca.cert.parent, "localhost") for _ in range(2)],
    "another host": lambda ca: (ca, ca.issue("localhost", "IP:127.0.0.2")),
    "an expired CA": lambda ca: below(ca.issue("old", days=(-9, -1), is_ca=True)),
    "a server as the issuer": lambda ca: below(ca.issue_version_1("other")),
}


@pytest.mark.parametrize("kind", GOOD | BAD)
def test_webhooks_buckets_and_mail_agree_with_curl(kind, tmp_path):
    trusted, own = (GOOD | BAD)[kind](authority(tmp_path, "ca"))
    with https(own) as url, closing(Smtp("starttls", own)) as smtp:
        calls = [
            run(shutil.which("curl"), "-sS", "--cacert", trusted.cert, url),
            run(binary(), "alerts", "test", "--alert-webhook", url, SSL_CERT_FILE=trusted.cert),
            list_bucket(url, AWS_CA_BUNDLE=trusted.cert),
        ]
        # The library for mail cannot read such a certificate.
        if kind not in ("version 1", "P-521"):
            calls.append(run(binary(), "alerts", "test", *smtp.flags(), SSL_CERT_FILE=trusted.cert))
            assert len(smtp.mails) == (kind in GOOD)
    for done in calls:
        assert (done.returncode == 0) if kind in GOOD else (done.returncode != 0 and "certificate" in done.stdout), done


def test_the_bundle_for_buckets_replaces_the_other_cas(tmp_path):
    own, other = (authority(tmp_path, "localhost") for _ in range(2))
    with https(own) as url:
        assert list_bucket(url, SSL_CERT_FILE=own.cert, AWS_CA_BUNDLE="").returncode == 0
        assert "UnknownIssuer" in list_bucket(url, SSL_CERT_FILE=own.cert, AWS_CA_BUNDLE=other.cert).stdout
        assert "AWS_CA_BUNDLE" in list_bucket(url, AWS_CA_BUNDLE=tmp_path / "missing").stdout


def test_the_trusted_certificate_of_one_client_signs_for_no_other(tmp_path):
    own = (ca := authority(tmp_path, "ca")).issue("server", "IP:127.0.0.1")
    pinned = authority(tmp_path, "other").issue("client")
    (trusted := tmp_path / "trusted.pem").write_text(ca.cert.read_text() + pinned.cert.read_text())
    with Server("--in-memory", "--tls-cert-file", own.cert, "--tls-key-file", own.key, "--tls-client-ca-file", trusted) as server:
        for client, is_served in ((ca.issue("admin"), True), (pinned.issue("admin"), False)):
            files = ["--cacert", ca.cert, "--cert", client.cert, "--key", client.key]
            done = run(shutil.which("curl"), "-fsS", *files, f"https://{server.http_address}/api/v1/system-info")
            assert (done.returncode == 0) == is_served, done
