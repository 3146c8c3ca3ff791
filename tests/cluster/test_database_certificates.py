"""The server takes the certificates that `psql` takes and refuses the others, or says what to do."""

import shutil
import subprocess
from functools import partial

import pytest
from certificates import authority
from database_logins import Logins

UNKNOWN, OTHER_HOST = "no trusted CA", "not valid for name"


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    return authority(tmp_path_factory.mktemp("ca"), "ca")


@pytest.fixture(scope="module")
def database(ca):
    database = Logins(ca)
    yield database
    database.postgres.stop()


@pytest.fixture
def check(database, tmp_path):
    def check(mode, root=None, refusal=None, host="localhost", user="encrypted", more="", **others):
        text = f"host={host} hostaddr=127.0.0.1 port={database.port} user={user} dbname=app sslmode={mode} {more}"
        database.check(f"{text} sslrootcert={root.cert}" if root else text, refusal, home=tmp_path, **others)

    return check


def with_ca(issue):
    def make(folder, key="ec"):
        root = authority(folder, "ca", key=key)
        return root, issue(root)

    return make


def self_signed(folder):
    return [authority(folder, "localhost")] * 2


USUAL = {
    "version 1": with_ca(lambda ca: ca.issue_version_1("localhost")),
    "version 1 below an intermediate": with_ca(lambda ca: ca.issue("middle", is_ca=True).issue_version_1("localhost")),
    "self-signed": self_signed,
    "says that it is a CA": with_ca(lambda ca: ca.issue("db", "DNS:localhost", is_ca=True)),
    "only a common name": with_ca(lambda ca: ca.issue("localhost", key="rsa")),
    "P-521": partial(with_ca(lambda ca: ca.issue("db", "DNS:localhost", key="p521")), key="p521"),
    "Ed25519": with_ca(lambda ca: ca.issue("db", "DNS:localhost", key="ed25519")),
}


@pytest.mark.parametrize("kind", USUAL)
def test_each_mode_checks_what_it_promises(kind, database, check, tmp_path):
    root, certificate = USUAL[kind](tmp_path)
    # It has the same name, and another key.
    false_root, _ = USUAL[kind](tmp_path)
    database.show(certificate)
    check("prefer")
    check("verify-ca", root, host="other")
    check("verify-full", root)
    check("verify-full", root, OTHER_HOST, host="other")
    check("verify-ca", false_root, UNKNOWN)
    if kind != "P-521":
        check("verify-full", root, more="ssl_max_protocol_version=TLSv1.2")


def test_a_broken_chain_is_refused(ca, database, check):
    limited = ca.issue("limited", is_ca=True, permitted="DNS:example.org")
    for certificate, refusal in (
        (ca.issue("localhost", days=(-9, -1)), "expired"),
        (ca.issue("localhost", days=(-9, -1), is_ca=True), "expired"),
        (ca.issue("old", days=(-9, -1), is_ca=True).issue_version_1("localhost"), "expired"),
        (ca.issue("no CA").issue_version_1("localhost"), UNKNOWN),
        (ca.issue_version_1("no CA").issue_version_1("localhost"), UNKNOWN),
        (limited.issue_version_1("db.example.com"), "name constraints"),
        (limited.issue("db.example.com"), "name constraints"),
    ):
        database.show(certificate)
        check("verify-full", ca, refusal, host="db.example.com" if refusal == "name constraints" else "localhost")
        check("require")


def test_a_trusted_certificate_counts_only_for_what_it_says(database, check, tmp_path):
    for extension in ("basicConstraints=critical,CA:FALSE", "keyUsage=digitalSignature"):
        server = authority(tmp_path, "localhost", "-addext", extension)
        database.show(server)
        check("verify-full", server)
        database.show(server.issue("db", "DNS:localhost"))
        check("verify-full", server, UNKNOWN)
    database.show(signer := authority(tmp_path, "localhost", "-addext", "keyUsage=keyCertSign"))
    check("verify-full", signer, "keyUsage")


def test_the_common_name_counts_only_without_an_alternative_name(ca, database, check):
    for name, alternative, right, wrong in (
        ("localhost", "DNS:other", "other", "localhost"),
        ("*.example.org", "", "DB.example.org", "a.db.example.org"),
        ("127.0.0.1", "DNS:other", "127.0.0.1", "localhost"),
        ("127.0.0.1", "IP:127.0.0.2", "127.0.0.2", "127.0.0.1"),
    ):
        database.show(ca.issue(name, alternative))
        check("verify-full", ca, host=right)
        check("verify-full", ca, OTHER_HOST, host=wrong)


def test_a_revoked_certificate_is_refused(ca, database, check, tmp_path):
    certificate = ca.issue("localhost")
    database.show(certificate)
    check("verify-full", ca, PGSSLCRL=ca.revoke())
    check("verify-full", ca, "is revoked", PGSSLCRL=ca.revoke(certificate))
    check("verify-full", ca, "a current list", PGSSLCRL=authority(tmp_path, "other").revoke())
    database.show(old := ca.issue_version_1("localhost"))
    check("verify-full", ca, "make one of version 3", PGSSLCRL=ca.revoke(old))


def test_what_cannot_work_gets_advice(ca, database, check, tmp_path):
    database.show(ca.issue("localhost", key="ed448"))
    check("prefer", refusal="a key with RSA, ECDSA or Ed25519", user="postgres", psql=True)
    check("verify-full", refusal="ca-certificates", SSL_CERT_FILE="/dev/null", SSL_CERT_DIR=tmp_path)


def test_client_certificates(ca, database, check, tmp_path):
    def sign_in(certificate, refusal=None, key=None, more="", **others):
        more = f"sslcert={certificate.cert} sslkey={key or certificate.key} {more}"
        check("require", None, refusal, user="certified", more=more, **others)

    database.show(ca.issue("localhost"))
    own, stranger = ca.issue_version_1("certified"), authority(tmp_path, "other").issue("certified")
    sign_in(own)
    sign_in(own, "not the key", key=stranger.key)
    sign_in(stranger, "ssl_ca_file")
    check("require", refusal="sslcert and sslkey", user="certified")

    convert = ["openssl", "pkcs8", "-topk8", "-in", own.key, "-out", tmp_path / "key"]
    subprocess.run([*convert, "-outform", "der", "-nocrypt"], check=True)
    sign_in(own, key=tmp_path / "key")
    subprocess.run([*convert, "-passout", "pass:word"], check=True)
    sign_in(own, "openssl pkey", key=tmp_path / "key", more="sslpassword=word", psql=True)


def test_the_files_in_the_home_folder(ca, database, check, tmp_path):
    database.show(ca.issue("localhost"))
    own, folder = ca.issue("certified"), tmp_path / ".postgresql"
    folder.mkdir()
    for file, name in ((ca.cert, "root.crt"), (own.cert, "postgresql.crt"), (own.key, "postgresql.key")):
        shutil.copy(file, folder / name)
    check("verify-full", user="certified")
    check("verify-ca", PGSSLCERT="/none")
    shutil.copy(authority(tmp_path, "other").cert, folder / "root.crt")
    check("require", refusal="root.crt")
    check("prefer", user="postgres")
