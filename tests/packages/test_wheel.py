"""The wheel, with pip and uvx."""

import filecmp
import shutil
import sys
import sysconfig
from pathlib import Path

from installed import does_all_work
from user import ROOT, TOOLS, VERSION, one, passes, refusal

WHEEL = "steadfast_server-*.whl"


def test_pip_installs_the_program_and_a_test_finds_it(user, packages, program, app):
    passes(user.run("python3", "-m", "venv", "--without-pip", "venv"))
    passes(user.run(TOOLS / "pip", "--python", "venv/bin/python", "install", one(packages, WHEEL)))
    assert filecmp.cmp(user.folder / "venv/bin/steadfast", program, shallow=False)
    does_all_work(user, app, "venv/bin/steadfast")

    test = shutil.copy(Path(__file__).with_name("sleeper.py"), user.folder)
    # The user gets Temporal's SDK with its dependencies, and no other package of the tests.
    for name in ("temporalio", "google", "nexusrpc", "typing_extensions.py"):
        (user.folder / name).symlink_to(Path(sysconfig.get_path("purelib"), name))
    assert passes(user.run("venv/bin/python", test)).endswith("rested\n")


def test_uvx_runs_the_server(user, packages, app):
    does_all_work(user, app, "uvx", "--no-index", "--find-links", packages, "steadfast-server")


def test_only_a_static_program_is_tagged_for_every_linux(user, packages, program):
    is_static = sys.platform == "linux" and "INTERP" not in passes(user.run("readelf", "--program-headers", program))
    name = one(packages, WHEEL).name
    assert ("manylinux" in name, "musllinux" in name) == (is_static, is_static)


def test_a_build_from_source_says_that_rust_is_missing(user):
    build = [TOOLS / "python", "-B", "-m", "hatchling", "build", "--target", "wheel", "--directory", user.folder]
    assert refusal(user.run("sh", "-c", 'cd "$0" && exec "$@"', ROOT, *build)).startswith("Rust is needed")


def test_a_bundle_without_metadata_finds_the_program(user, packages):
    passes(user.run(TOOLS / "pip", "install", "--target", "bundle", one(packages, WHEEL)))
    shutil.rmtree(one(user.folder, "bundle/*.dist-info"))
    command = ["python3", "-m", "steadfast_server", "--version"]
    assert passes(user.run(*command, env={"PYTHONPATH": "bundle"})) == f"steadfast {VERSION}\n"
    (user.folder / "bundle/bin/steadfast").unlink()
    assert "is missing" in refusal(user.run(*command, env={"PYTHONPATH": "bundle"}))
