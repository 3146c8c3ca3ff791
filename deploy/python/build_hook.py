"""Puts the server into the wheel: the program that STEADFAST_WHEEL_BINARY names, or a new build."""

import json
import os
import platform
import shutil
import subprocess
import sys
import sysconfig
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class ServerHook(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        build_data["tag"] = f"py3-none-{platform_tag()}"
        build_data["pure_python"] = False
        program = os.environ.get("STEADFAST_WHEEL_BINARY") or compile_server(self.root)
        build_data["shared_scripts"] = {os.path.abspath(program): "steadfast.exe" if program.endswith(".exe") else "steadfast"}


def platform_tag() -> str:
    """On Linux, it promises nothing about other machines. deploy/python/pack widens it for a static program."""
    if sys.platform == "win32":
        return sysconfig.get_platform().replace("-", "_")
    if sys.platform not in ("linux", "darwin"):
        sys.exit(f"Steadfast runs on Linux, macOS and Windows, not on {platform.system()}.")
    return f"{'linux' if sys.platform == 'linux' else 'macosx_11_0'}_{platform.machine()}"


def compile_server(root: str) -> str:
    """Returns the path of the program, which depends on the user's settings for cargo."""
    if not shutil.which("cargo"):
        sys.exit("Rust is needed to build steadfast-server from its source: install it from https://rustup.rs, or install a wheel.")
    command = ["cargo", "build", "--locked", "--release", "--package", "steadfast", "--features", "cassandra"]
    command += ["--message-format", "json-render-diagnostics"]
    environment = {**os.environ, "MACOSX_DEPLOYMENT_TARGET": "11.0", "AWS_LC_SYS_USE_SYSTEM": "0"}
    build = subprocess.run(command, cwd=root, env=environment, stdout=subprocess.PIPE, encoding="utf-8", check=False)
    if build.returncode != 0:
        sys.exit("cargo could not build the server: see its errors above.")
    messages = [json.loads(line) for line in build.stdout.splitlines() if line.startswith("{")]
    return next(message["executable"] for message in messages if message.get("executable"))
