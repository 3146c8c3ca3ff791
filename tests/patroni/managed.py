"""Two servers of PostgreSQL under a real Patroni, with its etcd, on loopback."""

import json
import os
import signal
import subprocess
from contextlib import ExitStack, contextmanager
from pathlib import Path

from http_api import request
from members import patiently
from own_server import free_port
from postgres import OWNER, Postgres, program


def _address():
    return f"127.0.0.1:{free_port()}"


class Member(Postgres):
    """Patroni creates, starts and promotes it."""

    def __init__(self, name, etcd, is_synchronous):
        self._reserve()
        self.name, self.api, address = name, _address(), f"127.0.0.1:{self.port}"
        # These are the shortest times that Patroni allows.
        shared = {"ttl": 20, "loop_wait": 1, "retry_timeout": 9, "synchronous_mode": is_synchronous}
        settings = {
            "scope": "steadfast",
            "name": name,
            "etcd3": {"host": etcd},
            "restapi": {"listen": self.api, "connect_address": self.api},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": shared, "initdb": [{"encoding": "UTF8"}, "no-locale"]},
            "postgresql": {
                "listen": address,
                "connect_address": address,
                "data_dir": self.data,
                "bin_dir": str(Path(program("initdb")).parent),
                "pgpass": f"{self.folder}/pgpass",
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                "pg_hba": [f"host {database} all 127.0.0.1/32 trust" for database in ("all", "replication")],
                "parameters": {"unix_socket_directories": self.folder, "shared_buffers": "32MB"},
                "basebackup": {"checkpoint": "fast"},
                "use_pg_rewind": True,
            },
        }
        Path(self.folder, "patroni.yml").write_text(json.dumps(settings))
        self.start()

    def start(self):
        environment = {"PATH": os.environ["PATH"], "HOME": self.folder}
        self.patroni = subprocess.Popen(["patroni", f"{self.folder}/patroni.yml"], env=environment, **OWNER)

    def crash(self):
        """As if its machine had died."""
        self._end_patroni()
        super().crash()

    def stop(self):
        self._end_patroni()
        super().stop()

    def _end_patroni(self):
        self.patroni.kill()
        self.patroni.wait()

    def await_role(self, role):
        patiently(lambda: request("GET", f"/{role}", address=self.api).status == 200)

    def switch_over(self, to):
        body = {"leader": self.name, "candidate": to.name}
        answer = request("POST", "/switchover", body, address=self.api)
        assert answer.status == 200, answer

    @contextmanager
    def sending_nothing(self):
        """The standby gets none of the commits of this time. At the end, the machine dies."""
        sender = int(patiently(lambda: self.sql("SELECT pid FROM pg_stat_replication")))
        os.kill(sender, signal.SIGSTOP)
        try:
            yield
        finally:
            self.crash()


@contextmanager
def pair(folder, is_synchronous):
    """Yields the primary and its standby."""
    clients, peers = _address(), _address()
    urls = {"listen-client": clients, "advertise-client": clients, "listen-peer": peers, "initial-advertise-peer": peers}
    command = ["etcd", f"--data-dir={folder}/etcd", f"--initial-cluster=default=http://{peers}"]
    command += [f"--{name}-urls=http://{address}" for name, address in urls.items()]
    with subprocess.Popen(command) as etcd, ExitStack() as stack:
        stack.callback(etcd.kill)
        patiently(lambda: request("GET", "/health", address=clients).status == 200)
        members = []
        for name, role in (("first", "primary"), ("second", "sync" if is_synchronous else "replica")):
            members.append(Member(name, clients, is_synchronous))
            stack.callback(members[-1].stop)
            members[-1].await_role(role)
        yield members
