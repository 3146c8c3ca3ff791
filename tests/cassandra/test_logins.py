"""Passwords, grants and TLS (docs/operate/cassandra.md#the-url)."""

import subprocess
from urllib.parse import urlencode

import pytest
from cassandra_ring import Ring
from cassandra_settings import PASSWORDS, client_tls
from certificates import authority
from client import PATIENCE
from keyspaces import doctor, running
from ledger import Ledger
from moved import refused_start, steadfast
from own_server import binary
from scraping import Scrape

SECRET = "hunter2"
PASSWORD = f"{SECRET}/@:?#é{SECRET}"
GRANTS = ["SELECT ON KEYSPACE work", "MODIFY ON KEYSPACE work", "SELECT ON system_views.settings"]


class Secured:
    """A ring with the keyspace `work`, and the role `app`, which has the least grants that a node needs."""

    def __init__(self, ring, ca, certificate):
        self.ring, self.ca, self.certificate = ring, ca, certificate
        steadfast("migrate", "--store", self.url("cassandra:cassandra@"))
        self.create_role("app", GRANTS)

    def create_role(self, name, grants):
        """Returns the login for a URL."""
        self.ring.cql(f"CREATE ROLE {name} WITH LOGIN = true AND PASSWORD = '{PASSWORD}'")
        for grant in grants:
            self.ring.cql(f"GRANT {grant} TO {name}")
        return f"{name}:{PASSWORD}@"

    def url(self, login=f"app:{PASSWORD}@", keyspace="work", **parameters):
        given = {name: value for name, value in ({"sslrootcert": self.ca.cert} | parameters).items() if value}
        return f"cassandra://{login}{self.ring.addresses()}/{keyspace}?{urlencode(given)}"


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    ca = authority(tmp_path_factory.mktemp("certificates"), "ca")
    certificate = ca.issue("cassandra", "IP:127.0.0.1,IP:127.0.0.2,IP:127.0.0.3", key="rsa")
    with Ring(settings=PASSWORDS, tls=certificate) as ring:
        yield Secured(ring, ca, certificate)


def refusal(url):
    said = refused_start("--store", url)
    print(said)
    assert SECRET not in said + doctor(url)
    return said


def assert_connects(url):
    assert "Nothing must be done" in (said := doctor(url)), said


def test_a_plain_role_does_all_work_and_its_password_is_never_shown(secured, tmp_path):
    store = ["--store", secured.url()]
    with running(secured.url()) as [node]:
        with Ledger([node]) as ledger:
            ledger.progress()
        ledger.check(node)
        outputs = [
            steadfast("migrate", *store),
            steadfast("status", "--address", node.address, "-o", "json"),
            steadfast("export", "--live", *store, tmp_path / "export"),
            steadfast("import", *store, tmp_path / "export", fails=True),
            steadfast("backup", *store, tmp_path / "manifest", "--snapshot-command", "true"),
            steadfast("restore", *store, tmp_path / "manifest", fails=True),
        ]
        assert SECRET not in "".join([*outputs, doctor(secured.url()), Scrape(node).text, node.output(), node.log()])


def test_the_password_may_be_in_a_variable(secured):
    command = [binary(), "migrate", "--store", secured.url("app@")]
    subprocess.run(command, env={"CASSANDRA_PASSWORD": PASSWORD}, check=True, timeout=PATIENCE)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_the_password_may_be_in_a_file(encoding, secured, tmp_path):
    (tmp_path / "password").write_bytes(f"{PASSWORD}\r\n".encode(encoding))
    assert_connects(secured.url("app@", password_file=tmp_path / "password"))


@pytest.mark.parametrize("login", ["", "app@", f"app:wrong-{SECRET}@"])
def test_a_bad_login_is_explained(login, secured):
    assert "CASSANDRA_PASSWORD" in refusal(secured.url(login))


def test_a_bad_url_does_not_show_its_password(secured, tmp_path):
    assert "password_file" in refusal(secured.url("app@", password_file=tmp_path / "missing"))
    assert "password_file" in refusal(secured.url("app@", password=SECRET))
    refusal(secured.url().replace("cassandra://", "casandra://"))


@pytest.mark.parametrize("missing", GRANTS)
def test_a_missing_grant_is_named(missing, secured):
    login = secured.create_role(f"lacks_{GRANTS.index(missing)}", [it for it in GRANTS if it != missing])
    assert f"no {missing.split()[0]} permission" in refusal(secured.url(login))


def test_a_role_that_may_create_keyspaces_migrates_and_works(secured):
    assert "CREATE permission" in steadfast("migrate", "--store", secured.url(keyspace="own"), fails=True)
    url = secured.url(secured.create_role("owner", ["CREATE ON ALL KEYSPACES", GRANTS[-1]]), "own")
    steadfast("migrate", "--store", url)
    with running(url) as nodes, Ledger(nodes) as ledger:
        ledger.progress()


def test_the_certificates_of_the_hosts_are_checked(secured, tmp_path):
    other = authority(tmp_path, "other")
    for mode in (None, "require", "verify-ca"):
        assert "check sslrootcert" in refusal(secured.url(sslrootcert=other.cert, sslmode=mode))
    assert "check sslrootcert" in refusal(secured.url(sslrootcert=None, sslmode="verify-full"))
    assert_connects(secured.url(sslrootcert=None, sslmode="require"))


def test_missing_tls_is_explained(secured):
    assert "if it needs TLS" in refusal(secured.url(sslrootcert=None))


def test_hosts_may_demand_a_client_certificate(secured, tmp_path):
    """It changes the ring, so it is the last case."""
    for replica in secured.ring.replicas.values():
        replica.settings |= client_tls(secured.certificate, secured.ca.cert)
    secured.ring.restart(*secured.ring.replicas)
    own, foreign = secured.ca.issue("app"), authority(tmp_path, "other").issue("app")
    assert_connects(secured.url(sslcert=own.cert, sslkey=own.key))
    assert "sslkey" in refusal(secured.url(sslcert=own.cert, sslkey=foreign.key))
    assert "sslcert" in refusal(secured.url())
    assert "sslcert" in refusal(secured.url(sslcert=foreign.cert, sslkey=foreign.key))
