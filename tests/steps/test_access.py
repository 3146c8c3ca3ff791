"""The small SDK with access control and TLS."""

import re
import subprocess
import uuid
from types import SimpleNamespace

import pytest
from certificates import authority
from client import PATIENCE, eventually
from own_server import Server, binary
from plans import activity, expected, parallel, sequence, signal, sleep, step
from programs import Rejected
from secured import ADMIN_KEY, Secured
from stage import Stage

PLAN = sequence(step("a", failures=1), parallel(activity("work"), sleep(1)), step("b"))
# A call that cannot succeed gives up after this time.
IMPATIENT = {"patience": "100ms"}


class TlsServer(Server):
    def __init__(self, certificate, *options):
        super().__init__("--headless", "--in-memory", "--tls-cert-file", certificate.cert, "--tls-key-file", certificate.key, *options)


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    folder = tmp_path_factory.mktemp("pki")
    ca, other = authority(folder, "ca"), authority(folder, "other")
    server = ca.issue("server", "DNS:localhost,IP:127.0.0.1")
    return SimpleNamespace(ca=ca, other=other, server=server, worker=ca.issue("worker"), stranger=other.issue("worker"))


@pytest.fixture(scope="module")
def secured():
    server = Secured("--headless", "--in-memory")
    yield server
    server.kill()


@pytest.fixture(scope="module")
def encrypted(pki):
    server = TlsServer(pki.server)
    yield server
    server.kill()


@pytest.fixture(scope="module")
def mutual(pki):
    server = TlsServer(pki.server, "--tls-client-ca-file", pki.ca.cert, "--auth", "--admin-key", ADMIN_KEY)
    yield server
    server.kill()


@pytest.fixture
def on(tmp_path):
    """Gives the stage of a test on this server."""
    stages = []

    def on(server):
        stages.append(Stage(SimpleNamespace(nodes=[server]), tmp_path))
        return stages[-1]

    yield on
    for stage in stages:
        stage.close()


def key(server, role, namespace="default"):
    return {"apiKey": server.admin.create_key(f"{namespace}:{role}").secret, "tls": False}


def tls(ca, identity=None):
    shown = {"cert": identity.cert.read_text(), "key": identity.key.read_text()} if identity else {}
    return {"tls": {"ca": ca.cert.read_text(), **shown}}


def run(stage, program):
    assert program("run", **stage.options(uuid.uuid4().hex, PLAN)) == expected(PLAN)


def assert_refused(stage, words, **connection):
    """Both a caller's call and the start of a worker fail with these words."""
    with pytest.raises(Rejected, match=words):
        run(stage, stage.caller(**IMPATIENT, **connection))
    with pytest.raises(Rejected, match=words):
        stage.worker(**IMPATIENT, **connection)


def test_a_worker_needs_the_role_worker_and_a_caller_write(on, secured):
    stage, namespace = on(secured), secured.admin.create_namespace()
    worker, caller, reader = (
        kind(namespace=namespace, **key(secured, role, namespace))
        for kind, role in ((stage.worker, "worker"), (stage.caller, "write"), (stage.caller, "read"))
    )
    plan = sequence(PLAN, signal("go"))
    stage.start(caller, run=plan)
    caller("signal", id=stage.id("run"), name="go", value="go")
    assert reader("result", id=stage.id("run")) == expected(plan)
    worker.stop(grace="1m")
    assert stage.ledger("error") == []


@pytest.mark.parametrize("role", ["worker", "read"])
def test_a_start_without_the_role_write_names_that_role(on, secured, role):
    stage = on(secured)
    with pytest.raises(Rejected, match="^ServerError: .*write"):
        run(stage, stage.caller(**key(secured, role)))


def test_a_worker_that_may_not_poll_says_so(on, secured):
    stage = on(secured)
    stage.worker(**key(secured, "read"))
    [first, *_] = eventually(lambda: stage.ledger("error") or None)
    assert re.search("cannot poll .* needs worker", first["message"])


@pytest.mark.parametrize("connection", [{}, {"apiKey": "steadfast_wrong", "tls": False}], ids=["no_key", "wrong_key"])
def test_without_a_valid_key_the_error_names_the_key(on, secured, connection):
    assert_refused(on(secured), "^ServerError: .*key", **connection)


def test_a_key_function_replaces_a_key_while_a_step_runs(on, secured, tmp_path):
    stage, old, new = on(secured), secured.admin.create_key("default:write"), secured.admin.create_key("default:write")
    (tmp_path / "key").write_text(old.secret)
    worker = stage.worker(keyFile="key", tls=False)
    plan = sequence(step("held", gate="late"), PLAN)
    result = worker.future("run", **stage.options("run", plan))
    stage.await_executions("run", held=1)
    (tmp_path / "new-key").write_text(new.secret)
    (tmp_path / "new-key").replace(tmp_path / "key")
    assert secured.admin.run("access", "revoke-key", old.principal.removeprefix("key:")).returncode == 0
    stage.open("late")
    assert result.result(PATIENCE) == expected(plan)
    assert stage.executions("run")["held"] == 1


def test_an_error_of_the_key_function_reaches_the_caller(on, secured):
    assert_refused(on(secured), "ENOENT.*missing-file", keyFile="missing-file", tls=False)


def test_a_private_ca(on, encrypted, pki):
    stage = on(encrypted)
    stage.worker(**tls(pki.ca))
    run(stage, stage.caller(address=f"https://localhost:{encrypted.ports[0]}", **tls(pki.ca)))


def test_a_server_of_an_unknown_ca_is_refused(on, encrypted, pki):
    assert_refused(on(encrypted), "certificate", tls=True)
    assert_refused(on(encrypted), "certificate", **tls(pki.other))


def test_a_server_with_another_name_is_refused(on, encrypted, pki):
    assert_refused(on(encrypted), "other.test", tls={**tls(pki.ca)["tls"], "servername": "other.test"})


def test_plain_text_against_tls_names_tls(on, encrypted):
    assert_refused(on(encrypted), "^UnreachableError: .*without TLS")


def test_tls_against_plain_text_names_tls(on, secured):
    assert_refused(on(secured), "^UnreachableError: .*TLS", tls=True)


def test_a_client_certificate_has_the_roles_of_its_name(on, mutual, pki):
    stage = on(mutual)
    assert_refused(stage, "^ServerError: .*cert:worker", **tls(pki.ca, pki.worker))
    identity = ["--tls-ca-path", pki.ca.cert, "--tls-cert-path", pki.worker.cert, "--tls-key-path", pki.worker.key]
    grant = [binary(), "access", "grant", "cert:worker", "default:write", "--address", mutual.address, *identity]
    subprocess.run(grant, env={"TEMPORAL_API_KEY": ADMIN_KEY}, check=True)
    run(stage, stage.worker(**tls(pki.ca, pki.worker)))


def test_a_missing_or_foreign_client_certificate_is_named(on, mutual, pki):
    assert_refused(on(mutual), "certificate", **tls(pki.ca))
    assert_refused(on(mutual), "client certificate", **tls(pki.ca, pki.stranger))
