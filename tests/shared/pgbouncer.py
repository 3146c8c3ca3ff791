"""A real PgBouncer on a free port of loopback. It ends with `stop`, with its `with` block, or with the test's process."""

import os
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path

from client import PATIENCE, eventually
from own_server import free_port

# PgBouncer refuses to run as root.
_OWNER = {"user": "nobody"} if os.getuid() == 0 else {}
_GUARD = '"$0" -q pgbouncer.ini & read line; kill $!; wait; rm -rf "$1"'


class PgBouncer:
    """Serves all databases of the server on `postgres_port` to the user `postgres`. It runs in transaction mode, and has its
    defaults but for `settings`. `target` has more parameters of its connections to the server."""

    def __init__(self, postgres_port, target="", **settings):
        self.port, self._folder = free_port(), Path(tempfile.mkdtemp(prefix="steadfast-pgbouncer-"))
        own = {"listen_addr": "127.0.0.1", "listen_port": self.port, "unix_socket_dir": "", "logfile": "log"}
        own |= {"auth_type": "trust", "auth_file": "users", "pool_mode": "transaction", **settings}
        lines = ["[databases]", f"* = host=127.0.0.1 port={postgres_port} {target}", "[pgbouncer]"]
        lines += [f"{name} = {value}" for name, value in own.items()]
        (self._folder / "pgbouncer.ini").write_text("\n".join(lines) + "\n")
        (self._folder / "users").write_text('"postgres" ""\n')
        if _OWNER:
            shutil.chown(self._folder, _OWNER["user"])
        command = ["sh", "-c", _GUARD, "pgbouncer", self._folder]
        self._guard = subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True, cwd=self._folder, **_OWNER)
        eventually(self._listens, PATIENCE, despite=(OSError,))

    def _listens(self):
        with socket.create_connection(("127.0.0.1", self.port)):
            return True

    def url(self, database="postgres"):
        return f"postgres://postgres@127.0.0.1:{self.port}/{database}"

    def log(self):
        return (self._folder / "log").read_text()

    def stop(self):
        self._guard.communicate()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
