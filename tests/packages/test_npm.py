"""The npm packages, from files and from a registry."""

import filecmp
import json
import re
import shutil
import signal
import tarfile
from pathlib import Path

import pytest
from client import PATIENCE, eventually
from installed import does_all_work, started
from user import ROOT, VERSION, User, one, passes, refusal, served

LAUNCHER = f"steadfast-server-{VERSION}.tgz"
COMMAND = "node_modules/.bin/steadfast"


@pytest.fixture(scope="module")
def project(packages, programs, tmp_path_factory):
    """A user who has installed the files."""
    user = User(tmp_path_factory.mktemp("npm"), programs)
    (user.folder / "package.json").write_text("{}")
    passes(user.run("npm", "install", "--save-optional", *packages.glob("steadfast-server-*.tgz")))
    return user


def manifest(tarball):
    with tarfile.open(tarball) as files:
        return json.load(files.extractfile("package/package.json"))


def publish(tarball, registry, url):
    package = manifest(tarball) | {"dist": {"tarball": f"{url}/{tarball.name}"}}
    (registry / tarball.name).symlink_to(tarball)
    listing = {"name": package["name"], "dist-tags": {"latest": VERSION}, "versions": {VERSION: package}}
    (registry / package["name"]).write_text(json.dumps(listing))


def test_npx_runs_the_installed_files(project, program, app):
    path = passes(project.run("node", "-p", "require('steadfast-server').binaryPath()")).strip()
    assert filecmp.cmp(path, program, shallow=False)
    does_all_work(project, app, "npx", "steadfast-server")


def test_npx_gets_the_package_of_its_platform_from_a_registry(user, packages, tmp_path):
    (registry := tmp_path / "registry").mkdir()
    with served(registry) as url:
        for tarball in (packages / "registry" / LAUNCHER, one(packages, "steadfast-server-*-*-*.tgz")):
            publish(tarball, registry, url)
        result = user.run("npx", "--yes", "--no-offline", "--registry", url, "steadfast-server", "--version")
    assert passes(result) == f"steadfast {VERSION}\n"


def test_the_launchers_file_asks_no_registry_and_names_what_is_missing(user, packages):
    assert [key for key in manifest(packages / LAUNCHER) if key.lower().endswith("dependencies")] == []
    (user.folder / "package.json").write_text("{}")
    passes(user.run("npm", "install", packages / LAUNCHER))
    assert "install its file steadfast-server-" in refusal(user.run(COMMAND))
    (user.folder / "aix.cjs").write_text("Object.defineProperty(process, 'platform', { value: 'aix' });")
    assert "not on aix" in refusal(user.run("node", "--require", "./aix.cjs", COMMAND))


def test_a_typed_test_finds_the_server(project):
    for name in ("@temporalio", "@types"):
        (project.folder / "node_modules" / name).symlink_to(ROOT / "node_modules" / name)
    shutil.copy(Path(__file__).with_name("sleeper.mts"), project.folder)
    tsc = ROOT / "node_modules/typescript7/bin/tsc"
    passes(project.run(tsc, "--strict", "--skipLibCheck", "--module", "nodenext", "--types", "node", "sleeper.mts"))
    assert passes(project.run("node", "sleeper.mjs")).endswith("365 days\n")


def test_the_launcher_passes_streams_and_the_exit_code(project, program):
    for arguments in (["--version"], ["--no such flag"], ["import", "--db-filename", "imported.db"]):
        direct, launched = (project.run(command, *arguments, input="no export\n") for command in (program, COMMAND))
        assert (launched.returncode, launched.stdout, launched.stderr) == (direct.returncode, direct.stdout, direct.stderr)


@pytest.mark.parametrize(("sent", "code"), [(signal.SIGTERM, 0), (signal.SIGINT, 0), (signal.SIGKILL, -signal.SIGKILL)])
def test_the_server_ends_with_the_launcher(project, user, sent, code):
    with started(user, project.folder / COMMAND) as server:
        server.child.send_signal(sent)
        assert server.child.wait(PATIENCE) == code
        eventually(lambda: not server.is_ready())


def test_a_program_that_has_lost_its_mode_runs(project):
    one(project.folder, "node_modules/steadfast-server-*/steadfast").chmod(0o644)
    assert passes(project.run(COMMAND, "--version")) == f"steadfast {VERSION}\n"


def test_the_manuals_command_skips_the_file_of_another_platform(user, packages):
    (release := user.home / "release").mkdir()
    (release / "package.json").write_text(json.dumps({"name": "steadfast-server-aix-ppc64", "version": VERSION, "os": ["aix"]}))
    passes(user.run("npm", "pack", release, "--pack-destination", release))
    (release / LAUNCHER).symlink_to(packages / LAUNCHER)
    (user.folder / "package.json").write_text("{}")
    [command] = re.findall(r"`(npm install [^`]*/steadfast-server-[^`]*)`", (ROOT / "docs/start/install.md").read_text())
    passes(user.run("sh", "-c", f"{command} && npm ci", env={"P": str(release)}))
    assert one(user.folder, "node_modules/steadfast-*").name == "steadfast-server"
