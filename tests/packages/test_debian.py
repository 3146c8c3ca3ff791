"""The Debian package, which dpkg installs below a folder of the test."""

import filecmp
import os
import re

import pytest
from installed import does_all_work
from own_server import free_port
from process import Process
from user import ROOT, WITHOUT_ROOM, one, passes

pytestmark = pytest.mark.needs("linux")


def test_the_package_installs_upgrades_and_keeps_the_data(user, packages, program, app):
    root = user.home / "root"
    for folder in ("var/lib/dpkg", "etc"):
        (root / folder).mkdir(parents=True)
    for file in ("passwd", "group"):
        (root / "etc" / file).touch()

    def dpkg(*arguments):
        passes(user.run("dpkg", "--root", root, "--log", root / "log", "--force-script-chrootless,not-root,depends,unsafe-io", *arguments))

    dpkg("--install", one(packages, "*.deb"))
    installed = root / re.search(r"ExecStart=/(\S+)", (root / "usr/lib/systemd/system/steadfast.service").read_text())[1]
    assert filecmp.cmp(installed, program, shallow=False)
    assert re.fullmatch(r"steadfast:.*:/var/lib/steadfast:/usr/sbin/nologin\n", (root / "etc/passwd").read_text())
    secrets, settings = root / "etc/steadfast/steadfast.env", root / "etc/steadfast/steadfast.toml"
    assert re.fullmatch(r"STEADFAST_ADMIN_PASSWORD=\w{32}\nSTEADFAST_ADMIN_KEY=\w{64}\n", first_secrets := secrets.read_text())
    assert secrets.stat().st_mode & 0o777 == 0o600
    does_all_work(user, app, installed)

    data = root / "var/lib/steadfast/steadfast.db"
    data.write_text("data")
    settings.write_text("auth = false\n")
    dpkg("--install", one(packages, "*.deb"))
    assert settings.read_text() == "auth = false\n"

    dpkg("--purge", "steadfast")
    assert not installed.exists() and not settings.exists()
    assert (data.read_text(), secrets.read_text()) == ("data", first_secrets)


def test_a_full_disk_leaves_no_empty_secrets_for_the_next_try(user):
    (user.home / "etc/steadfast").mkdir(parents=True)
    (user.home / "etc/passwd").write_text("steadfast:x:999:999::/var/lib/steadfast:/usr/sbin/nologin\n")
    configure, env = [ROOT / "deploy/debian/postinst", "configure"], {"DPKG_ROOT": str(user.home)}
    assert user.run(*WITHOUT_ROOM, "sh", *configure, env=env).returncode != 0
    passes(user.run("sh", *configure, env=env))
    assert "STEADFAST_ADMIN_KEY=" in one(user.home, "etc/steadfast/*").read_text()


def test_a_new_machine_restores_a_backup_before_the_first_start(user, program):
    with Process([program, "dev", "--headless", "--port", str(free_port()), "--http-port", str(free_port())], cwd=user.folder) as old:
        old.wait_until(old.has_greeted)
        passes(user.run(program, "backup", "monday.db"))
    (user.home / "etc/steadfast").mkdir(parents=True)
    (user.home / "etc/passwd").write_text("steadfast:x:999:998::/var/lib/steadfast:/usr/sbin/nologin\n")
    configure, env = [ROOT / "deploy/debian/postinst", "configure"], {"DPKG_ROOT": str(user.home)}
    passes(user.run("sh", *configure, env=env))

    data = user.home / "var/lib/steadfast"
    passes(user.run(program, "restore", "monday.db", "-f", data / "steadfast.db", "--replace"))
    owners = {(file.stat().st_uid, file.stat().st_gid) for file in (data, *data.iterdir())}
    assert owners == {(999, 998) if os.geteuid() == 0 else (os.geteuid(), os.getegid())}
    assert data.stat().st_mode & 0o777 == 0o700

    data.chmod(0o750)
    passes(user.run("sh", *configure, "0.1.0", env=env))
    assert data.stat().st_mode & 0o777 == 0o750, "an upgrade leaves the folder as it is"
