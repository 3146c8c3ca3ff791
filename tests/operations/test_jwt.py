"""JWTs with the claims that Temporal's users have. PyJWT signs them."""

import base64
import hashlib
import hmac
import json
import os
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import jwt
import pytest
from client import eventually, refused, seconds
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from scene import Scene
from secured import Caller, Secured, grants, reason, unauthorized
from temporalio.client import Client
from windows import Window

RSA = rsa.generate_private_key(65537, 2048)
KEYS = {
    "RS256": RSA,
    "PS512": RSA,
    "ES256": ec.generate_private_key(ec.SECP256R1()),
    "ES384": ec.generate_private_key(ec.SECP384R1()),
    "EdDSA": ed25519.Ed25519PrivateKey.generate(),
}


def public(kid, algorithm=None, key=None):
    algorithm = algorithm or kid
    key = (key or KEYS[algorithm]).public_key()
    return {**jwt.get_algorithm_by_name(algorithm).to_jwk(key, as_dict=True), "kid": kid}


def token(algorithm="ES256", key=None, kid=None, **claims):
    """A valid token, except for what the arguments change. A claim that is None is left out."""
    usual = {"sub": "alice", "aud": "steadfast", "iss": "us", "exp": time.time() + 600}
    claims = {**usual, "permissions": ["default:write"], **claims}
    claims = {name: value for name, value in claims.items() if value is not None}
    payload, headers = json.dumps(claims).encode(), {"kid": kid or algorithm}
    return jwt.PyJWS().encode(payload, key or KEYS[algorithm], algorithm, headers)


class Provider(ThreadingHTTPServer):
    """Serves `keys` as a JSON Web Key Set behind a redirect, or fails if they are None."""

    def __init__(self, keys):
        self.keys, self.requests, self.tunnels = keys, 0, []
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/keys"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            if self.path == "/keys":
                self.send_response(302)
                self.send_header("Location", "/current-keys")
                return self.end_headers()
            self.server.requests += 1
            keys = self.server.keys
            self.send_response(503 if keys is None else 200)
            self.end_headers()
            self.wfile.write(json.dumps({"keys": keys}).encode())

        def do_CONNECT(self):
            self.server.tunnels.append((self.path, self.headers["Proxy-Authorization"]))
            self.send_error(502)

        def log_message(self, *_):
            pass


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    keys = tmp_path_factory.mktemp("jwt") / "keys.json"
    others = [{"kty": "oct", "kid": "HS256", "k": "c2VjcmV0"}, {"kty": "future"}]
    keys.write_text(json.dumps({"keys": [*others, *map(public, KEYS)]}))
    checks = ["--jwt-audience", "steadfast", "--jwt-issuer", "us"]
    server = Secured("--in-memory", "--jwt-keys", str(keys), *checks)
    yield server
    server.kill()


def ask(server, secret):
    return Caller(server, secret).http("GET", "/api/v1/caller")


@pytest.mark.parametrize("algorithm", KEYS)
def test_a_token_has_the_roles_of_its_claim(server, algorithm):
    caller = Caller(server, token(algorithm, aud=["other", "steadfast"]))
    assert caller.own("GET", "caller")["principal"] == "jwt:alice"
    Scene(caller).start()
    with unauthorized():
        caller("UpdateNamespace")


def by_hand(header, secret):
    """Libraries refuse to make these tokens."""
    encode = lambda data: base64.urlsafe_b64encode(data).rstrip(b"=").decode()
    signed = f"{encode(json.dumps(header).encode())}.{token().split('.')[1]}"
    signature = hmac.digest(secret, signed.encode(), hashlib.sha256) if secret else b""
    return f"{signed}.{encode(signature)}"


def with_other_claims():
    parts = token().split(".")
    parts[1] = token(permissions=["temporal-system:admin"]).split(".")[1]
    return ".".join(parts)


WRONG = {
    "expired": (lambda: token(exp=time.time() - 1), "has expired"),
    "end as a text": (lambda: token(exp="1"), "well-formed"),
    "early": (lambda: token(nbf=int(time.time()) + 600), "not valid yet"),
    "other audience": (lambda: token(aud="other"), "another audience"),
    "no audience": (lambda: token(aud=None), "another audience"),
    "number as audience": (lambda: token(aud=7), ""),
    "other issuer": (lambda: token(iss="them"), "another issuer"),
    "list of issuers": (lambda: token(iss=["them", "us"]), "another issuer"),
    "subject that hides a character": (lambda: token(sub="ali\u200bce"), "`sub`"),
    "no subject": (lambda: token(sub=None), "`sub`"),
    "other key": (lambda: token(key=ec.generate_private_key(ec.SECP256R1())), "signature"),
    "unknown key": (lambda: token(kid="none"), "`kid`"),
    "key of another kind": (lambda: token(kid="RS256"), "signature"),
    "changed claims": (with_other_claims, "signature"),
    "no signature": (lambda: by_hand({"alg": "none", "kid": "ES256"}, None), "well-formed"),
    "shared secret": (lambda: by_hand({"alg": "HS256", "kid": "HS256"}, b"secret"), "`kid`"),
    "HMAC with a public key": (
        lambda: by_hand({"alg": "HS256", "kid": "RS256"}, b"n"),
        "signature",
    ),
    "garbage": (lambda: "a.b.c", "well-formed"),
}


@pytest.mark.parametrize("wrong", WRONG)
def test_a_token_that_is_refused(server, wrong):
    make, words = WRONG[wrong]
    with unauthorized() as error:
        Caller(server, make())("DescribeNamespace")
    assert words in error.detail.reason and "role" not in error.detail.reason


def test_a_token_that_was_accepted_expires(server, short):
    with Window(short):
        secret = token(exp=time.time() + short + 1)
        reply = ask(server, secret)
    assert reply.status == 200
    assert eventually(lambda: reason(ask(server, secret))) == "the token has expired"


def test_the_admin_of_another_namespace_cannot_divert_the_events_of_a_token(server):
    server.admin("RegisterNamespace", namespace="thief", workflow_execution_retention_period=seconds(86400))
    thief = Caller(server, token(sub="thief", permissions=["thief:admin"]))
    assert thief.rpc("GrantRole", {"grant": grants("thief:write")[0]}, principal="jwt:shop").status == 200
    stolen = lambda: thief.own("GET", "namespaces/thief/events").get("events", [])

    def send(permissions, environment):
        secret = token(sub="shop", permissions=permissions)
        return Caller(server, secret).http("POST", f"/e/{secret}", {"name": "e"}, {"x-inngest-env": environment}).status

    assert [send(["default:write"], environment) for environment in ("", "a-branch", "default")] == [200, 403, 200]
    assert [send([], environment) for environment in ("", "a-branch", "default")] == [400, 403, 403]
    assert not stolen()
    assert send([], "thief") == 200 and stolen()


def test_only_the_system_namespace_means_all(server):
    assert (
        Caller(server, token(permissions=["temporal-system:read"])).http("GET", "/metrics").status
        == 200
    )
    star = Caller(server, token(permissions=["*:admin"]))
    assert star.http("GET", "/metrics").status == 403
    assert (
        star.http("POST", "/api/v1/api-keys", {"name": "k", "grants": grants("*:admin")}).status
        == 403
    )


def test_the_admin_of_a_name_may_register_it(server):
    caller, day = Caller(server, token(permissions=["new:admin"]), "new"), seconds(86400)
    caller("RegisterNamespace", workflow_execution_retention_period=day)
    caller("UpdateNamespace")
    with unauthorized():
        caller("RegisterNamespace", namespace="other", workflow_execution_retention_period=day)


def test_the_admin_of_a_name_cannot_get_rid_of_its_quota(server):
    name = server.admin.create_namespace()
    server.admin.own("POST", "quotas", {"namespace": name, "quota": {"startsPerSecond": 1}})
    with refused("FAILED_PRECONDITION", contains="quota"):
        Caller(server, token(permissions=[f"{name}:admin"]), name)("DeleteNamespace")
    server.admin("DeleteNamespace", namespace=name)


def test_stored_roles_add_to_those_of_a_token(server):
    groups = [f"a-group-with-a-long-name-{number}" for number in range(2000)]
    caller = Caller(server, token(sub="bob", permissions=None, groups=[*groups, "ops"]))
    assert "grants" not in caller.own("GET", "caller")
    for principal, role in [("group:ops", "default:read"), ("jwt:bob", "*:worker")]:
        server.admin.own("POST", f"principals/{principal}/grant", {"grant": grants(role)[0]})
    assert caller.own("GET", "caller")["grants"] == grants("*:worker", "default:read")
    caller("ListWorkflowExecutions")


async def test_the_official_clients_send_tokens(server):
    client = await Client.connect(server.address, api_key=token(), tls=False)
    await client.start_workflow("T", id="by-token", task_queue="q")
    command = [os.environ["TEMPORAL"], "workflow", "terminate", "-w", "by-token"]
    command += ["--address", server.address, "--tls=false", "--api-key"]
    run = lambda secret: subprocess.run([*command, secret], capture_output=True, text=True)
    assert "Request unauthorized." in run(token(permissions=["default:read"])).stderr
    assert run(token()).returncode == 0


def test_the_server_follows_the_keys_of_a_provider():
    provider = Provider(None)
    server = Secured("--in-memory", "--jwt-keys", provider.url, "--jwt-keys-refresh", "1s")
    old, new = token("ES256"), token("RS256")
    until = lambda secret, status: eventually(lambda: ask(server, secret).status == status or None)
    try:
        # SDKs repeat UNAVAILABLE for ever, but a worker stops after PERMISSION_DENIED.
        with refused("UNAVAILABLE", "the server cannot check the token yet, because it could not read all --jwt-keys"):
            Caller(server, old)("DescribeNamespace")
        provider.keys = [public("ES256")]
        until(old, 200)
        provider.keys, asked = None, provider.requests
        eventually(lambda: provider.requests > asked + 1 or None)
        assert ask(server, token("ES256", sub="other")).status == 200, (
            "known keys outlast an outage"
        )
        stolen = Scene(Caller(server, old)).waiting_poll()
        provider.keys = [public("ES256"), public("RS256")]
        until(new, 200)
        assert not stolen.done(), "a new key ends no call"
        provider.keys = [public("RS256")]
        with unauthorized():
            stolen.result(timeout=45)
        assert ask(server, old).status == 403
        asked, began = provider.requests, time.monotonic()
        assert {ask(server, token(kid=str(number))).status for number in range(50)} == {403}
        assert provider.requests - asked <= time.monotonic() - began + 2
    finally:
        server.kill()
        provider.shutdown()


def test_a_key_counts_only_for_its_issuer(tmp_path):
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{**public("ES256"), "issuer": "us"}]}))
    server = Secured("--in-memory", "--jwt-keys", str(keys))
    statuses = [ask(server, token(iss=issuer)).status for issuer in ("us", "them", None)]
    server.kill()
    assert statuses == [200, 403, 403]
    assert "without --jwt-issuer" in server.log()


def test_the_key_of_a_named_issuer_counts_for_the_other_named_ones(tmp_path):
    keys = tmp_path / "keys.json"
    listed = [{**public("ES256"), "issuer": "us"}, {**public("ES384"), "issuer": "them"}]
    keys.write_text(json.dumps({"keys": listed}))
    server = Secured("--in-memory", "--jwt-keys", str(keys), "--jwt-issuer", "us", "--jwt-issuer", "partner")
    tokens = [token(iss="partner"), token(iss="them"), token("ES384", iss="us")]
    statuses = [ask(server, secret).status for secret in tokens]
    server.kill()
    assert statuses == [200, 403, 403]


def test_the_client_counts_only_in_a_token_without_an_audience(server):
    claims = [(None, "steadfast"), (None, "other"), ("other", "steadfast")]
    statuses = [ask(server, token(aud=aud, client_id=client)).status for aud, client in claims]
    assert statuses == [200, 403, 403]


def test_a_proxy_that_cannot_be_used_gets_a_warning():
    server = Secured("--in-memory", env={"HTTPS_PROXY": "https://127.0.0.1:1"})
    server.kill()
    assert "HTTPS_PROXY is ignored" in server.log()


def test_only_other_machines_are_reached_through_the_proxy():
    proxy = Provider(None)
    urls = "https://login.invalid/keys,https://0.0.0.0:1/keys,https://127.0.0.1:1/keys"
    env = {"HTTPS_PROXY": f"http://me:secret@127.0.0.1:{proxy.server_port}", "NO_PROXY": "0.0.0.0"}
    Secured("--in-memory", "--jwt-keys", urls, env=env).kill()
    proxy.shutdown()
    assert proxy.tunnels == [("login.invalid:443", "Basic bWU6c2VjcmV0")]


def test_keys_that_cross_the_network_without_tls_get_a_warning():
    # Nothing listens on this port, and 0.0.0.0 is not loopback but leads to this machine.
    urls = "http://0.0.0.0:1/keys,https://0.0.0.0:1/keys,http://LocalHost:1/keys"
    server = Secured("--in-memory", "--jwt-keys", urls)
    server.kill()
    warnings = [line for line in server.log().splitlines() if "without TLS" in line]
    assert len(warnings) == 1 and "--jwt-keys: the keys come from 0.0.0.0" in warnings[0]
