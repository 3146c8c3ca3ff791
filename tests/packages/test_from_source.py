"""The ways to get the server that compile it: `cargo xtask test installs`. The installs take the last commit.

All builds share a folder, so that the dependencies compile once.
"""

import os
import re
import subprocess
import sys
import tomllib

import pytest
from installed import does_all_work
from user import ROOT, one, passes

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(2 * 3600)]
MANIFESTS = [*ROOT.glob("*crates/*/Cargo.toml"), ROOT / "xtask/Cargo.toml"]
CRATES = [tomllib.loads(file.read_text())["package"] for file in MANIFESTS]


def build(*command, cwd):
    env = {"CARGO_TARGET_DIR": str(ROOT / "target/installs"), **os.environ}
    passes(subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True, check=False))


def is_as_good_as_a_build_in_the_checkout(user, app, program):
    """Without SQLite's settings, a server would work, but sync the metadata of its log with each commit."""
    trace = user.home / "trace"
    does_all_work(user, app, "strace", "-f", "-y", "--seccomp-bpf", "-e", "trace=fsync,fdatasync", "-o", trace, program)
    syncs = re.findall(r"(fsync|fdatasync)\(\d+<[^>]*\.db-wal>", trace.read_text())
    # The writer and the thread for checkpoints each begin with one fsync.
    assert syncs.count("fsync") <= 2 < syncs.count("fdatasync"), syncs


@pytest.fixture(autouse=True)
def without_builds_of_other_sources():
    """An install from Git would take them for its own, with the paths that their build scripts have written."""
    build("cargo", "clean", "--release", *(f"--package={crate['name']}" for crate in CRATES), cwd=ROOT)


@pytest.fixture(scope="session")
def bullmq_package(tmp_path_factory):
    """Takes the place of the one from `cargo xtask dist`, which needs a built server."""
    folder = tmp_path_factory.mktemp("bullmq")
    build("npm", "pack", ROOT / "clients/bullmq", cwd=folder)
    return one(folder, "*.tgz")


def test_cargo_installs_from_git(user, app):
    build("cargo", "install", "--locked", "--features=cassandra", "--git", ROOT.as_uri(), "--root", user.home, "steadfast", cwd=user.folder)
    is_as_good_as_a_build_in_the_checkout(user, app, user.home / "bin/steadfast")


def test_pip_installs_from_git(user, app):
    build(sys.executable, "-m", "venv", "venv", cwd=user.folder)
    build(user.folder / "venv/bin/pip", "install", "--no-user", f"git+{ROOT.as_uri()}", cwd=user.folder)
    is_as_good_as_a_build_in_the_checkout(user, app, user.folder / "venv/bin/steadfast")


def test_each_crate_builds_from_its_package():
    excluded = [f"--exclude={crate['name']}" for crate in CRATES if crate.get("publish") is False]
    build("cargo", "package", "--workspace", "--locked", "--allow-dirty", *excluded, cwd=ROOT)
