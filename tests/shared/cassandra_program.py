"""Installs Cassandra into target/programs at its first use, and makes the Java commands that run it."""

import fcntl
import os
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path

_ROOT = Path(__file__).resolve().parents[2]
_FILES = _ROOT / "tests/cassandra"
_HOME = _ROOT / "target/programs/cassandra"
_JAVA = _ROOT / "target/programs/java-17/bin/java"
_COPY = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies"
CHEAP_JIT = ["-XX:TieredStopAtLevel=1", "-XX:ReservedCodeCacheSize=96m"]


class CassandraError(OSError):
    """Cassandra cannot be installed, or has not done what it was asked to."""


def java_command() -> list[str]:
    """The start of a command. More options of the JVM and a main class follow it."""
    return [_java(), f"@{_FILES}/java.options", "-cp", f"{libraries()}/*", f"-Dlogback.configurationFile={_FILES}/logback.xml"]


def _java() -> str:
    if not _JAVA.exists():
        raise CassandraError("Cassandra needs Java 17: cargo xtask setup cassandra")
    return str(_JAVA)


@cache
def libraries() -> Path:
    """The folder with Cassandra's jars."""
    folder, stamp, wanted = _HOME / "lib", _HOME / "installed", (_FILES / "pom.xml").read_text()
    _HOME.mkdir(parents=True, exist_ok=True)
    with (_HOME / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists() or stamp.read_text() != wanted:
            stamp.unlink(missing_ok=True)
            _install(folder)
            stamp.write_text(wanted)
    return folder


def _install(folder: Path) -> None:
    if not shutil.which("mvn"):
        raise CassandraError("Maven is needed to install Cassandra: apt-get install maven")
    print("Installing Cassandra ...", file=sys.stderr)
    shutil.rmtree(folder, ignore_errors=True)
    command = ["mvn", "--quiet", "--batch-mode", _COPY, "-DincludeScope=runtime", f"-DoutputDirectory={folder}"]
    options = " ".join([*CHEAP_JIT, os.environ.get("MAVEN_OPTS", "")])
    done = subprocess.run(command, cwd=_FILES, env=os.environ | {"MAVEN_OPTS": options}, check=False, capture_output=True, text=True)
    if done.returncode != 0:
        raise CassandraError(f"Maven could not install Cassandra:\n{done.stdout}{done.stderr}")
