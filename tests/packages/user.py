"""A user's machine: an empty folder, a home of its own, and no Rust."""

import http.server
import os
import shutil
import subprocess
import sys
import threading
import tomllib
from contextlib import contextmanager
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
XTASK = [os.environ["XTASK"]] if "XTASK" in os.environ else ["cargo", "xtask"]
TOOLS = ROOT / "target/venv/bin"
# Before a command, this makes each write to a file fail, as on a full disk.
WITHOUT_ROOM = ["sh", "-c", 'trap "" XFSZ && ulimit -f 0 && exec "$@"', "sh"]


def passes(result):
    assert result.returncode == 0, f"{result.stdout}{result.stderr}exit code {result.returncode}"
    return result.stdout


def refusal(result):
    """The one line with which a command has failed."""
    assert result.returncode != 0, result.stdout
    assert len(result.stderr.splitlines()) == 1, result.stderr
    return result.stderr


def xtask(*arguments):
    # The default, xz, needs a minute for a debug build.
    env = {**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none"}
    return subprocess.run([*XTASK, *arguments], cwd=ROOT, env=env, capture_output=True, text=True, check=False)


def one(folder, pattern):
    [file] = folder.glob(pattern)
    return file


def link_programs_without_rust(folder):
    """Rust may share its folder with all other programs, so the PATH gets a folder of links to the rest."""
    programs = {}
    for directory in map(Path, reversed([*os.get_exec_path(), "/usr/sbin", "/sbin"])):
        programs |= {program.name: program for program in directory.absolute().glob("*")}
    # A version manager's stand-ins need the real home.
    node = Path(passes(subprocess.run(["node", "-p", "process.execPath"], capture_output=True, text=True, check=False)).strip())
    programs |= {name: node.with_name(name) for name in ("node", "npm", "npx") if node.with_name(name).exists()}
    programs |= {"python3": Path(sys.executable).resolve(), "uv": TOOLS / "uv", "uvx": TOOLS / "uvx"}
    for name, program in programs.items():
        if not name.startswith(("cargo", "rust", "steadfast")):
            (folder / name).symlink_to(program)


class User:
    def __init__(self, folder, programs):
        self.home, self.folder, self.bin = folder / "home", folder / "my project", folder / "bin"
        for path in (self.home, self.folder, self.bin):
            path.mkdir()
        self.env = {"HOME": str(self.home), "PATH": f"{self.bin}:{programs}"}
        # Nothing may come from a registry, unless a test serves one.
        self.env |= {"PIP_NO_INDEX": "1", "UV_OFFLINE": "1", "npm_config_offline": "true", "npm_config_update_notifier": "false"}
        self.env |= {"npm_config_audit": "false", "npm_config_fund": "false"}
        assert not shutil.which("cargo", path=self.env["PATH"])

    def run(self, *command, env=None, **options):
        env = self.env | (env or {})
        return subprocess.run(command, cwd=self.folder, env=env, capture_output=True, text=True, check=False, **options)

    def pretend(self, program, output):
        """Puts a program on the PATH that prints what `output` expands to in a shell."""
        (self.bin / program).write_text(f"#!/bin/sh\necho {output}\n")
        (self.bin / program).chmod(0o755)


@contextmanager
def served(folder):
    """Serves a folder on loopback, and gives its URL."""
    handler = partial(http.server.SimpleHTTPRequestHandler, directory=folder)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05}).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
