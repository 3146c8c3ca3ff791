"""Runs the programs of this suite: linters, and the server with nothing but the given arguments and variables."""

import http.client
import os
import random
import shutil
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from client import PATIENCE, eventually
from own_server import binary

ROOT = Path(__file__).resolve().parents[2]
ADMIN_KEY = "a-key-that-the-operator-chose"
ADMIN_PASSWORD = "a password of the operator"
_INSTALL = {
    "helm": "install micromamba, or see https://helm.sh",
    "actionlint": "install micromamba, or brew install actionlint",
    "shellcheck": "install micromamba, or apt-get install shellcheck",
    "hadolint": "see https://github.com/hadolint/hadolint",
    "systemd-analyze": "apt-get install systemd",
}


def tool(name, *arguments, **options):
    """Runs a linter in the root of the repository. Skips the test if the linter is missing."""
    if not shutil.which(name):
        pytest.skip(f"{name} is missing: {_INSTALL[name]}")
    return subprocess.run([name, *arguments], cwd=ROOT, capture_output=True, text=True, **options)


def passes(result):
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def steadfast(*arguments, env=None, cwd=None):
    """Runs a command that ends by itself."""
    command = [binary(), *arguments]
    return subprocess.run(command, env=env or {}, cwd=cwd, capture_output=True, text=True, timeout=PATIENCE)


def own_ip():
    """An address on loopback whose usual ports are free."""
    if sys.platform != "linux":
        pytest.skip("only Linux has many addresses on loopback")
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


class Process:
    """A server. As a context manager, it leaves no process behind, and shows its output if the test fails."""

    def __init__(self, arguments, env, cwd):
        self.log = tempfile.TemporaryFile()
        self.child = subprocess.Popen(
            [binary(), *arguments], env=env, cwd=cwd, stdout=self.log, stderr=self.log, start_new_session=True
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.child.kill()
        self.child.wait()
        print(self.output())

    def output(self):
        return os.pread(self.log.fileno(), 1 << 20, 0).decode(errors="replace")

    def wait_until(self, condition):
        def check():
            if self.child.poll() is not None:
                raise RuntimeError(f"the server has ended: {self.output()}")
            return condition() or None

        eventually(check)

    def stop(self, seconds):
        """Sends SIGTERM, and returns the exit code."""
        self.child.terminate()
        return self.child.wait(seconds)
