"""URLs, variables and files that `psql` takes work, or get an error that says what to do."""

from functools import partial
from urllib.parse import quote

import pytest
from certificates import authority
from database_logins import PASSWORD, Logins


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    return authority(tmp_path_factory.mktemp("ca"), "ca")


@pytest.fixture(scope="module")
def database(ca):
    database = Logins(ca)
    database.show(ca.issue("db", "DNS:localhost"))
    yield database
    database.postgres.stop()


@pytest.fixture
def check(database, tmp_path):
    return partial(database.check, home=tmp_path)


@pytest.fixture
def url(database):
    return lambda role, query="": f"postgres://{role}@localhost:{database.port}/app?{query}"


def test_each_form_reaches_the_database(database, check, url):
    port, sockets = database.port, database.sockets
    escaped = PASSWORD.replace("\\", "\\\\").replace("'", "\\'")
    for text in (
        url(f"secured:{quote(PASSWORD, safe='')}"),
        f"host=localhost port = {port} user=secured dbname=app password='{escaped}'",
        f"postgres://plain@/app?host={sockets}/none,localhost&port={port},{port}",
        f"postgres://plain@localhost/app?port={port}",
        f"postgres://plain@{quote(sockets, safe='')}:{port}/app",
        f"hostaddr=127.0.0.1 port={port} user=encrypted dbname=app",
        url("plain", "target_session_attrs=primary&gssencmode=disable&client_encoding=LATIN1&keepalives_count=3"),
        url("plain", "fallback_application_name=x&sslcompression=0&krbsrvname=x&sslpassword=x&requirepeer=x"),
        url("encrypted", "ssl=true&sslsni=0&ssl_min_protocol_version=TLSv1.3"),
        url("encrypted", "sslmode=allow&ssl_max_protocol_version=TLSv1.2"),
    ):
        assert check(text) == ""
    check(url("plain", "pgbouncer=true&connection_limit=5&schema=steadfast"), psql=False)
    check(f'"jdbc:postgresql://localhost:{port}/app?user=plain&prepareThreshold=0"\r\n', psql=False)


def test_variables_give_what_the_text_leaves_out(database, check, url):
    variables = {"PGHOST": "localhost", "PGPORT": str(database.port), "PGUSER": "secured", "PGDATABASE": "app"}
    for text in ("postgres://", "postgres:///app", "host=127.0.0.1"):
        assert check(text, PGPASSWORD=PASSWORD, **variables) == ""
    assert check(url("plain"), PGHOST="/none", PGPORT="1", PGUSER="other", PGDATABASE="other") == ""

    # A URL with a host alone says which database it is.
    without_database = url("plain").replace("/app", "")
    check(without_database, "PGDATABASE has no effect on a URL that names a host", psql=True, PGDATABASE="app")
    assert "warning: --store: PGOPTIONS has no effect" in check(url("plain"), PGOPTIONS="-c search_path=other")


def test_a_request_for_tls_is_never_ignored(ca, database, check, url, tmp_path):
    other = authority(tmp_path, "other")
    for variables in ({"PGSSLMODE": "require"}, {"PGREQUIRESSL": "1"}):
        check(url("plain"), "pg_hba.conf", **variables)
        check(url("plain", "sslmode=disable"), **variables)
    for query in ("ssl=true", "requiressl=1"):
        check(url("plain", query), "pg_hba.conf")
    check(url("encrypted"), PGSSLMODE="verify-full", PGSSLROOTCERT=ca.cert)
    check(url("encrypted"), "(PGSSLROOTCERT)", PGSSLMODE="verify-full", PGSSLROOTCERT=other.cert)
    check(url("postgres", f"sslrootcert={other.cert}"), "no trusted CA", psql=True)
    check(url("encrypted"), "use gssencmode=disable", PGGSSENCMODE="require")
    check(url("encrypted"), "scram-sha-256", PGCHANNELBINDING="require")
    check(url("secured"), PGCHANNELBINDING="require", PGPASSWORD=PASSWORD)
    on_socket = f"host={database.sockets} port={database.port} user=plain dbname=app"
    assert "PGSSLMODE has no effect on a Unix socket" in check(on_socket, PGSSLMODE="verify-full")
    try:
        database.configure(ssl_max_protocol_version="TLSv1.2")
        check(url("encrypted", "sslmode=require"), "TLS 1.2 or 1.3", PGSSLMINPROTOCOLVERSION="TLSv1.3")
        database.configure(ssl="off")
        check(url("plain"), "PGSSLMODE asks for TLS", PGSSLMODE="require")
    finally:
        database.configure(ssl="on", ssl_max_protocol_version="TLSv1.3")


def test_pgpass_has_the_password_if_nothing_else_has(database, check, url, tmp_path):
    pgpass, escaped = tmp_path / ".pgpass", PASSWORD.replace("\\", "\\\\").replace(":", "\\:")
    check(url("secured"), "set PGPASSWORD")
    pgpass.touch(0o600)
    pgpass.write_text("other:*:*:*:wrong\n")
    check(url("secured"), f"has no line localhost:{database.port}:app:secured:")
    pgpass.write_text("*:*:*:*:wrong\n")
    check(url("secured"), f"the password is from {pgpass}")
    check(url("secured"), PGPASSWORD=PASSWORD)
    pgpass.write_text(f"# a comment\r\n*:1:*:*:wrong\r\nlocalhost:*:app:secured:{escaped}\r\n*:*:*:*:wrong")
    check(url("secured"))

    moved = pgpass.rename(tmp_path / "passwords")
    check(url("secured"), PGPASSFILE=moved)
    check(url("secured", f"passfile={moved}"), PGPASSFILE="/none")
    moved.chmod(0o640)
    check(url("secured"), "chmod 600", PGPASSFILE=moved)


def test_a_service_counts_less_than_the_text_and_more_than_variables(database, check, tmp_path):
    section = f"host=localhost\nport={database.port}\n# a comment\nuser=encrypted\ndbname=app\nsslmode=require\n"
    services = tmp_path / ".pg_service.conf"
    services.write_text(f"[other]\nport=1\n\n[app]\n{section}[wrong]\nhost = localhost\n")
    check("service=app", PGUSER="plain", PGSSLMODE="disable")
    check("postgres://", PGSERVICE="app")
    check("service=app user=plain", "pg_hba.conf")
    check("service=wrong", ".pg_service.conf:12: write")
    check("service=none", "define it there")
    check("service=app", PGSERVICEFILE=services.rename(tmp_path / "services"))
