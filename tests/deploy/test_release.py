"""The Dockerfile, the release workflow and its archives."""

import re
import subprocess
import tarfile
import tomllib

import pytest
import yaml
from packaging.requirements import Requirement
from programs import ROOT, passes, tool

WORKSPACE = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]


def test_the_dockerfile_passes_lint():
    passes(tool("hadolint", "--failure-threshold", "error", "Dockerfile"))


def test_the_workflow_passes_lint():
    passes(tool("actionlint", ".github/workflows/release.yml", ".github/workflows/nightly.yml"))


def test_a_workflow_runs_the_readmes_test_command_on_macos():
    job = yaml.safe_load((ROOT / ".github/workflows/nightly.yml").read_text())["jobs"]["macos"]
    assert f"```sh\n{job['steps'][-1]['run']}\n```" in (ROOT / "README.md").read_text()


def test_a_release_waits_for_the_tests_of_each_system():
    jobs = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]
    assert {"linux", "macos", "windows"} <= set(jobs["publish"]["needs"])


def test_intel_macs_get_a_cryptography_that_has_a_wheel():
    lines = re.findall(r"^cryptography\b.*", (ROOT / "tests/requirements.txt").read_text(), re.MULTILINE)
    intel = {"sys_platform": "darwin", "platform_machine": "x86_64"}
    [pin] = [it for it in map(Requirement, lines) if not it.marker or it.marker.evaluate(intel)]
    assert str(pin.specifier).startswith("==48.")


def test_the_scripts_pass_lint():
    passes(tool("shellcheck", "--external-sources", "--source-path", "SCRIPTDIR", "deploy/archive"))


def test_the_images_build_gets_all_files_that_it_reads():
    lines = (ROOT / ".dockerignore").read_text().splitlines()
    allowed = [ROOT / line[1:] for line in lines if line.startswith("!")]
    needed = [ROOT / name for name in ("Cargo.toml", "Cargo.lock", ".cargo/config.toml")]
    needed += [member for pattern in WORKSPACE["members"] for member in ROOT.glob(pattern)]
    for source in ROOT.glob("crates/*/src/**/*.rs"):
        paths = re.findall(r'include_(?:str|bytes)!\(\s*(?:concat!\(\s*)?"(\.\./[^"]+)"', source.read_text())
        needed += [(source.parent / path).resolve() for path in paths]
    needed += [link.resolve() for link in ROOT.glob("crates/**/*") if link.is_symlink()]
    assert ROOT / "docs/operate/runbooks" in needed
    training = ["bench/build-trained", "bench/jobs", "bench/servers.py", "tests/functions/measure.js", "tests/functions/package.json"]
    training += [f"clients/bullmq/{name}" for name in ("package.json", "src", "test")]
    training += ["package.json", "package-lock.json", "tests/prepare", "tests/shared/node", "clients/workflows/package.json"]
    needed += [ROOT / name for name in training]
    assert [path for path in needed if not any(map(path.is_relative_to, allowed))] == []


def test_all_releases_use_one_compiler_that_is_new_enough():
    [image] = re.findall(r"FROM rust:1\.(\d+)", (ROOT / "Dockerfile").read_text())
    workflow = (ROOT / ".github/workflows/release.yml").read_text()
    assert set(re.findall(r'RUSTUP_TOOLCHAIN: "1\.(\d+)"', workflow)) == {image}
    assert int(image) >= int(WORKSPACE["package"]["rust-version"].split(".")[1])


@pytest.mark.parametrize("builder", ["Dockerfile", "xtask/src/dist/mod.rs", "bench/build-trained", "deploy/python/build_hook.py"])
def test_each_build_for_users_has_cassandra(builder):
    assert re.search(r"--features\W+cassandra", (ROOT / builder).read_text())


def test_an_archive_has_the_program_and_the_unit(tmp_path):
    # A debug build would take long to compress.
    program = tmp_path / "program"
    program.write_text("#!/bin/sh\necho steadfast 1.2.3\n")
    program.chmod(0o700)
    command = [ROOT / "deploy/archive", program, "aarch64-apple-darwin", tmp_path / "dist"]
    archive = passes(subprocess.run(command, capture_output=True, text=True)).strip()
    name = "steadfast-1.2.3-aarch64-apple-darwin"
    assert archive == f"{tmp_path}/dist/{name}.tar.gz"
    with tarfile.open(archive) as files:
        assert files.getmember(f"{name}/steadfast").mode == 0o755
        assert {f"{name}/LICENSE", f"{name}/deploy/systemd/steadfast.service"} <= set(files.getnames())
