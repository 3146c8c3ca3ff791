"""Runs the programs of this suite: linters, and the server with nothing but the given arguments and variables."""

import http.client
import os
import random
import ssl
import subprocess
import sys
from pathlib import Path

import process
from client import PATIENCE
from own_server import binary

ROOT = Path(__file__).resolve().parents[2]
ADMIN_KEY = "a-key-that-the-operator-chose"
ADMIN_PASSWORD = "a password of the operator"


def tool(name, *arguments, **options):
    """Runs a linter in the root of the repository."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    return subprocess.run([name, *arguments], cwd=ROOT, env=os.environ | {"PATH": path}, capture_output=True, text=True, **options)


def passes(result):
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def steadfast(*arguments, env=None, cwd=None):
    """Runs a command that ends by itself."""
    command = [binary(), *arguments]
    return subprocess.run(command, env=env or {}, cwd=cwd, capture_output=True, text=True, timeout=PATIENCE)


def own_ip():
    """An address on loopback whose usual ports are free."""
    return "127." + ".".join(str(random.SystemRandom().randrange(1, 255)) for _ in range(3))


def get(ip, port, path, scheme="http", key=None):
    """The status of an answer, or None without one. Like the kubelet, it checks no certificate and has none."""
    if scheme.lower() == "https":
        context = ssl._create_unverified_context()
        connection = http.client.HTTPSConnection(ip, port, timeout=PATIENCE, context=context)
    else:
        connection = http.client.HTTPConnection(ip, port, timeout=PATIENCE)
    try:
        connection.request("GET", path, headers={"Authorization": f"Bearer {key}"} if key else {})
        return connection.getresponse().status
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


class Process(process.Process):
    """A server with nothing but these arguments and variables."""

    def __init__(self, arguments, env, cwd):
        super().__init__([binary(), *arguments], env=env, cwd=cwd, start_new_session=True)

    def output(self):
        """What a service manager collects."""
        return super().output() + self.log()
