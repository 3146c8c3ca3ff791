"""The install script, the sums and the formula."""

import filecmp
import hashlib
import re
import shutil

import pytest
from installed import does_all_work
from user import VERSION, WITHOUT_ROOM, one, passes, refusal, served, xtask


def test_the_script_installs_from_its_own_folder(user, packages, program, app):
    assert "export PATH=" in passes(user.run("sh", packages / "install.sh"))
    installed = one(user.home / ".local/bin", "*")
    assert filecmp.cmp(installed, program, shallow=False)
    does_all_work(user, app, installed)


def test_a_piped_script_installs_from_the_url_of_its_release(user, packages, program, tmp_path):
    release = tmp_path / "release"
    release.mkdir()
    for file in (one(packages, "*.tar.gz"), one(packages, "steadfast-server-*-*-*.tgz")):
        (release / file.name).symlink_to(file)
    (user.bin / "steadfast").write_text("an older one")
    with served(release) as url:
        passes(xtask("dist", "gather", "--out", release, "--url", f"{url}/"))
        output = passes(user.run("sh", "-c", f'curl -fsS {url}/install.sh | sh -s -- --to "$0"', user.bin))
    assert "export PATH=" not in output
    assert filecmp.cmp(user.bin / "steadfast", program, shallow=False)
    archive = one(release, "*.tar.gz")
    source = re.findall(r'url "(.*)"\n +sha256 "(.*)"', (release / "steadfast.rb").read_text())
    assert source == [(f"{url}/{archive.name}", hashlib.sha256(archive.read_bytes()).hexdigest())]


def test_each_file_has_its_sum(packages):
    sums = {name: digest for digest, name in map(str.split, (packages / "SHA256SUMS").read_text().splitlines())}
    files = [file for file in packages.iterdir() if file.is_file() and file.name != "SHA256SUMS"]
    assert sums == {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in files}


@pytest.mark.parametrize("fault", ["does not have the sum", "cannot unpack", "cannot get", "has no archive"])
def test_a_bad_release_leaves_the_installed_program_alone(user, packages, fault):
    archive = user.folder / one(packages, "*.tar.gz").name
    with (packages / archive.name).open("rb") as whole:
        archive.write_bytes(whole.read(100_000))
    sums = shutil.copy(packages / "SHA256SUMS", user.folder / "SHA256SUMS")
    if fault == "cannot unpack":
        sums.write_text(f"{hashlib.sha256(archive.read_bytes()).hexdigest()}  {archive.name}\n")
    elif fault == "cannot get":
        archive.unlink()
    elif fault == "has no archive":
        sums.write_text(sums.read_text().replace(VERSION, "0.0.0"))
    (user.bin / "steadfast").write_text("an older one")
    with served(user.folder) as url:
        for source in (url, user.folder):
            assert fault in refusal(user.run("sh", packages / "install.sh", "--from", source, "--to", user.bin))
    assert one(user.bin, "*").read_text() == "an older one"


@pytest.mark.parametrize(("system", "cpu", "advice"), [("MINGW64_NT-10.0", "x86_64", "WSL"), ("Linux", "riscv64", "not on Linux riscv64")])
def test_a_wrong_platform_gets_one_line(user, packages, system, cpu, advice):
    user.pretend("uname", f'"$([ "$1" = -s ] && echo {system} || echo {cpu})"')
    assert advice in refusal(user.run("sh", packages / "install.sh"))
    assert list(user.home.iterdir()) == []


def test_no_package_is_made_of_a_wrong_program(program, tmp_path):
    def refused(*flags):
        return refusal(xtask("dist", "--out", tmp_path / "out", *flags))

    assert "is no program for Linux or macOS" in refused("--binary", __file__)
    other = "x86_64-apple-darwin" if program.read_bytes().startswith(b"\x7fELF") else "x86_64-unknown-linux-musl"
    assert f"not for {other}" in refused("--binary", program, "--target", other)
    assert list(tmp_path.iterdir()) == []


def test_a_script_that_breaks_off_in_its_last_line_runs_nothing(user, packages):
    script = (packages / "install.sh").read_text().rstrip()
    for end in range(script.rindex("\n"), len(script)):
        result = user.run("sh", "-s", "--", "--help", input=script[:end])
        assert result.stdout == "" and "install.sh:" not in result.stderr, script[:end].splitlines()[-1]


def test_the_advice_on_the_path_leads_to_the_new_program(user, packages):
    def install(**options):
        return passes(user.run("sh", packages / "install.sh", "--to", "tools/", **options))

    tools = user.folder.resolve() / "tools"
    assert f'export PATH="{tools}:$PATH"' in install()
    user.pretend("steadfast", "an older one")
    assert f"finds {user.bin}/steadfast instead" in install(env={"PATH": f"{user.env['PATH']}:{tools}"})
    assert "export PATH=" not in install(env={"PATH": f"{tools}:{user.env['PATH']}"})


def test_a_full_disk_is_named_as_the_cause(user, packages):
    assert "File too large" in refusal(user.run(*WITHOUT_ROOM, "sh", packages / "install.sh"))
    assert list(user.home.iterdir()) == []


def test_without_a_home_the_script_asks_for_a_folder(user, packages):
    assert "--to FOLDER" in refusal(user.run("sh", packages / "install.sh", "--from", "nowhere", env={"HOME": ""}))
