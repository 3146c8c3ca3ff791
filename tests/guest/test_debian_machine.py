"""The Debian package under systemd, on a minimal new machine."""

import pytest
from machine import manual

pytestmark = [pytest.mark.nightly, pytest.mark.needs("linux"), pytest.mark.timeout(1800)]

QUEUE = "/jobs/v1/default/emails"


@pytest.fixture
def machine(guest):
    yield guest
    print(guest.run("systemctl stop steadfast || true; journalctl --unit steadfast"))


def back_up_a_job_of_another_server(machine):
    machine.run("mkdir /old /backups; systemd-run --unit old steadfast start -f /old/steadfast.db")
    try:
        machine.wait_until_ready()
        machine.call(f"{QUEUE}/add", {"id": "welcome"})
        machine.run("steadfast backup /backups/monday.db -f /old/steadfast.db")
    finally:
        machine.run("systemctl stop old")


def test_the_package_restores_serves_reloads_and_keeps_the_data(machine):
    machine.run("test ! -e /bin/kill; apt install --yes /mnt/steadfast_*.deb; test ! -e /bin/kill")
    back_up_a_job_of_another_server(machine)
    assert machine.run("ls -A /var/lib/steadfast") == ""
    machine.run(manual("steadfast restore /backups", "backup"))
    machine.run("systemctl enable --now steadfast")
    machine.wait_until_ready()
    machine.use_key_of("cat /etc/steadfast/steadfast.env")
    [job] = machine.call(f"{QUEUE}/take", {"token": "worker", "lockMs": 3_600_000})["jobs"]
    assert job["id"] == "welcome"

    pid = machine.run("systemctl show --value --property MainPID steadfast")
    machine.run("systemctl reload steadfast")
    machine.call(f"{QUEUE}/complete", {"id": "welcome", "token": "worker", "result": "sent"})
    assert machine.run(f"stat --format %U /proc/{pid}") == "steadfast"

    machine.run(f"apt purge --yes steadfast; test ! -e /proc/{pid}; test ! -e /usr/bin/steadfast")
    assert machine.run("find /etc/systemd -name 'steadfast*'") == ""
    machine.run("apt install --yes /mnt/steadfast_*.deb; systemctl start steadfast")
    machine.wait_until_ready()
    assert machine.call(f"{QUEUE}/get", {"ids": ["welcome"]})["jobs"][0]["result"] == "sent"
