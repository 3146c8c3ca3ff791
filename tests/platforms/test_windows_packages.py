"""The zip file, the wheel and the npm packages, with Python and Node.js for Windows."""

import os
import shutil
import subprocess

import pytest
from client import eventually
from own_server import is_ready
from wine import EXE, ROOT, RUNTIMES, Terminal

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def user(wine_variables, tmp_path_factory):
    """A terminal whose folder has the packages."""
    folder = tmp_path_factory.mktemp("all packages")
    # Each package would compress the symbols of a debug build.
    subprocess.run(["x86_64-w64-mingw32-strip", "-o", folder / "stripped.exe", EXE], check=True)
    xtask = [os.environ["XTASK"]] if "XTASK" in os.environ else ["cargo", "xtask"]
    flags = ["--target", "x86_64-pc-windows-gnu", "--binary", folder / "stripped.exe", "--out", folder]
    subprocess.run([*xtask, "dist", *flags], cwd=ROOT, check=True)
    yield Terminal(folder, wine_variables)
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def wheel_launcher(user):
    terminal = Terminal(user.folder, user.variables, "python")
    terminal.run(RUNTIMES / "python.exe", "-m", "venv", "venv")
    terminal.run(user.folder / "venv/Scripts/pip.exe", "install", "--no-index", "--find-links", ".", "steadfast-server")
    return [user.folder / "venv/Scripts/steadfast-server.exe"]


@pytest.fixture(scope="module")
def npm_launcher(user):
    (user.folder / "package.json").write_text("{}")
    files = [*user.folder.glob("steadfast-server-*.tgz"), *user.folder.glob("steadfast-workflows-*.tgz")]
    user.run("cmd", "/c", "npm", "install", "--offline", "--no-audit", "--save-optional", *files)
    # The cmd of Wine 8 cannot run the scripts that npm writes into .bin, so npx does not work.
    return [RUNTIMES / "node.exe", user.folder / "node_modules/steadfast-server/command.js"]


@pytest.fixture(params=["python", "typescript"])
def launcher(request, terminal):
    terminal.language = request.param
    return request.getfixturevalue("wheel_launcher" if request.param == "python" else "npm_launcher")


def test_the_zip_file_has_the_program(user, terminal):
    [archive] = user.folder.glob("*.zip")
    shutil.unpack_archive(archive, terminal.folder)
    version = terminal.run(terminal.folder / archive.stem / "steadfast.exe", "--version").split()[1]
    assert f"  steadfast-{version}-x86_64-pc-windows-gnu.zip\n" in (user.folder / "SHA256SUMS").read_text()


def test_the_launcher_passes_arguments_output_and_the_exit_code(terminal, launcher):
    for argument, code in [("--version", 0), ('--no "such" flag ë\\', 1)]:
        assert terminal.run(*launcher, argument, code=code) == terminal.run(EXE, argument, code=code)


def test_after_ctrl_c_the_launcher_waits_for_the_server(terminal, launcher):
    with terminal.serve(launcher=launcher) as server:
        server.press_ctrl_c()
        server.ends()
        assert "stopping" in server.log()
        assert not terminal.has_server()


def test_the_server_ends_with_a_killed_launcher(terminal, launcher):
    terminal.serve(launcher=launcher).kill()
    eventually(lambda: not terminal.has_server())


@pytest.mark.usefixtures("npm_launcher")
def test_the_small_sdk_finds_a_test_server_that_ends_with_the_test(user):
    script = "require('steadfast-workflows/testing').startTestServer().then((server) => console.log(server.url))"
    url = user.run(RUNTIMES / "node.exe", "--eval", script).strip()
    assert url.startswith("http://127.0.0.1:")
    eventually(lambda: not is_ready(url.removeprefix("http://")))
