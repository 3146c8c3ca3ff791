"""The systemd unit and its example of a configuration file."""

import re
import shlex
import subprocess

from own_server import binary
from programs import ADMIN_KEY, ADMIN_PASSWORD, ROOT, Process, get, own_ip, steadfast, tool

UNIT = (ROOT / "deploy/systemd/steadfast.service").read_text()
EXAMPLE = (ROOT / "deploy/systemd/steadfast.toml").read_text()
SETTINGS = dict(re.findall(r"^(\w+)=(.*)$", UNIT, re.MULTILINE))


def test_systemd_understands_the_unit(tmp_path):
    unit = tmp_path / "steadfast.service"
    unit.write_text(UNIT.replace("/usr/local/bin/steadfast", binary()))
    result = tool("systemd-analyze", "verify", unit)
    # An unknown setting is only a warning. Other warnings are about the units of this machine.
    assert "steadfast.service" not in result.stdout + result.stderr


def test_the_server_starts_reloads_and_stops_as_the_unit_says(tmp_path):
    state = f"/var/lib/{SETTINGS['StateDirectory']}"
    for folder in (state, "/etc/steadfast"):
        (tmp_path / folder[1:]).mkdir(parents=True)
    example = EXAMPLE.replace(f'"{state}/', f'"{tmp_path}{state}/')
    assert example != EXAMPLE, "the server may only write to its state directory"
    (tmp_path / "etc/steadfast/steadfast.toml").write_text(example)
    _, *arguments = SETTINGS["ExecStart"].replace(" /", f" {tmp_path}/").split()
    ip = own_ip()
    env = {"STEADFAST_ADMIN_KEY": ADMIN_KEY, "STEADFAST_ADMIN_PASSWORD": ADMIN_PASSWORD, "STEADFAST_IP": ip}

    with Process(arguments, env, f"{tmp_path}{SETTINGS['WorkingDirectory']}") as server:
        server.wait_until(lambda: get(ip, 7243, "/readyz") == 200)
        server.wait_until(lambda: "first admin" in server.output())
        reload = shlex.split(SETTINGS["ExecReload"].replace("${MAINPID}", str(server.child.pid)))
        assert reload[0] == "/bin/sh", "a minimal system may have no other program"
        subprocess.run(reload, env={"PATH": str(tmp_path)}, check=True)
        assert get(ip, 7243, "/api/v1/namespaces") == 403
        assert get(ip, 7243, "/api/v1/namespaces", key=ADMIN_KEY) == 200
        assert server.terminate(int(SETTINGS["TimeoutStopSec"])) == 0
        assert ADMIN_KEY not in server.output()


def test_the_settings_in_the_examples_comments_are_valid(tmp_path):
    everything = re.sub(r"^# (\[|[\w-]+ = )", r"\1", EXAMPLE, flags=re.MULTILINE)
    file = tmp_path / "steadfast.toml"
    file.write_text(everything)
    # The server says this only about a file whose keys and values are all valid.
    assert "--db-filename and --store exclude each other" in steadfast("start", "--config", file).stderr
