"""A PostgreSQL with a role for each way to sign in, to which both `psql` and the server connect."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from client import eventually
from own_server import binary
from postgres import Postgres, program

PASSWORD = "s3:cr\\et @/?'"
_RULES = """
local     all all                     trust
host      all postgres   127.0.0.1/32 trust
hostssl   all encrypted  127.0.0.1/32 trust
hostnossl all plain      127.0.0.1/32 trust
host      all secured    127.0.0.1/32 scram-sha-256
hostssl   all certified  127.0.0.1/32 cert
"""


class Logins:
    """Each role may use the database `app`, and no other one. `clients` is the CA of client certificates."""

    def __init__(self, clients):
        self.postgres = postgres = Postgres(settings="unix_socket_directories = '.'")
        self.port, self.sockets = postgres.port, postgres.data
        postgres.sql("CREATE DATABASE app")
        postgres.sql("REVOKE CONNECT ON DATABASE postgres FROM PUBLIC")
        for role in ("encrypted", "plain", "secured", "certified"):
            postgres.sql(f"CREATE ROLE {role} LOGIN IN ROLE postgres PASSWORD $${PASSWORD}$$")
        subprocess.run([binary(), "migrate", "--store", postgres.url("app")], check=True)
        Path(postgres.data, "pg_hba.conf").write_text(_RULES)
        self.configure(ssl_ca_file=self._own(clients.cert))

    def _own(self, file):
        """A copy that only the database can read."""
        handle, copy = tempfile.mkstemp(dir=self.postgres.data)
        os.close(handle)
        shutil.copyfile(file, copy)
        shutil.chown(copy, Path(self.postgres.data).owner())
        return copy

    def configure(self, **settings):
        """Returns when new connections get the settings."""
        for name, value in settings.items():
            self.postgres.sql(f"ALTER SYSTEM SET {name} = '{value}'")
        self.postgres.sql("SELECT pg_reload_conf()")
        eventually(lambda: all(self.postgres.sql(f"SHOW {name}") == value for name, value in settings.items()))

    def show(self, certificate, version="TLSv1.3"):
        cert, key = self._own(certificate.cert), self._own(certificate.key)
        self.configure(ssl="on", ssl_cert_file=cert, ssl_key_file=key, ssl_max_protocol_version=version)

    def check(self, text, refusal=None, *, home, psql=None, **variables):
        """Both programs connect, or both refuse and the server's error has the words `refusal`. If they differ on purpose,
        `psql` says whether that one connects. Returns what the server has printed on stderr."""
        environment = {"HOME": home, "PGSYSCONFDIR": home, **variables}
        theirs, ours = (
            subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)
            for command in ([program("psql"), "-Xw", "-c", "SELECT", text], [binary(), "migrate", "--store", text])
        )
        case = f"{text} {variables}\npsql: {theirs.stderr}\nserver: {ours.stderr}"
        assert (theirs.returncode == 0) == (refusal is None if psql is None else psql), case
        assert ours.returncode == (0 if refusal is None else 1), case
        assert (refusal or "") in ours.stderr, case
        assert PASSWORD[:5] not in ours.stdout + ours.stderr, case
        return ours.stderr
