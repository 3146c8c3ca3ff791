"""A Debian machine in QEMU. It cannot reach any network, and its disk forgets all changes."""

import base64
import re
import socket
import subprocess
from contextlib import contextmanager
from pathlib import Path

from client import eventually
from http_api import request
from own_server import free_port
from process import Process

ROOT = Path(__file__).parents[2]
IMAGE = ROOT / "target/guest"
# The CPU is emulated.
PATIENCE = 600

SETUP = """
mount -o ro LABEL=files /mnt
ip address add 10.0.2.15/24 dev eth0
ip link set eth0 up
# The servers listen on the guest's loopback, as in the manual.
echo 1 >/proc/sys/net/ipv4/conf/eth0/route_localnet
iptables -t nat -A PREROUTING -i eth0 -p tcp -j DNAT --to-destination 127.0.0.1
"""


def manual(words, page="deployment"):
    """The first paragraph of commands that has these words."""
    blocks = (ROOT / f"docs/operate/{page}.md").read_text().split("```")[1::2]
    return next(part.strip() for block in blocks for part in block.split("\n\n") if words in part)


class Guest:
    def __init__(self, channel, grpc_address, http_address):
        self.channel, self.grpc_address, self.http_address = channel, grpc_address, http_address
        self.key = ""

    def run(self, script):
        """Runs it as root with `bash -e`, and returns its output."""
        self.channel.write(base64.b64encode(script.encode()) + b"\n")
        self.channel.flush()
        code, encoded = self.channel.readline().split(b":")
        output = base64.b64decode(encoded).decode(errors="replace").strip()
        assert code == b"0", f"{script}\n{output}"
        return output

    def wait_for(self, script):
        eventually(lambda: self.run(script) is not None, PATIENCE, every=2)

    def wait_until_ready(self):
        eventually(lambda: self.http("GET", "/readyz").status == 200, PATIENCE, every=1, despite=[OSError])

    def use_key_of(self, script):
        """Later requests have the admin's key that the script prints."""
        self.key = re.search(r"STEADFAST_ADMIN_KEY=(\w+)", self.run(script))[1]

    def http(self, method, path, body=None):
        return request(method, path, body, {"Authorization": f"Bearer {self.key}"}, PATIENCE, self.http_address)

    def call(self, path, body=None):
        reply = self.http("GET" if body is None else "POST", path, body)
        assert reply.status == 200, reply.text
        return reply.json


@contextmanager
def boot(files):
    """The guest has a copy of the folder `files` at /mnt."""
    subprocess.run([Path(__file__).with_name("make-image"), IMAGE], check=True)
    disk = files.with_suffix(".disk")
    subprocess.run(["mke2fs", "-q", "-t", "ext4", "-L", "files", "-d", files, disk, "4G"], check=True)
    grpc, http = (f"127.0.0.1:{free_port()}" for _ in range(2))
    ours, theirs = socket.socketpair()
    ours.settimeout(PATIENCE)
    command = [
        *("qemu-system-x86_64", "-accel", "tcg", "-smp", "1", "-m", "3G", "-nodefaults", "-no-reboot", "-snapshot"),
        *("-display", "none", "-serial", "file:/dev/stderr", "-device", "virtio-rng", "-kernel", IMAGE / "kernel"),
        *("-append", "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 net.ifnames=0 mitigations=off"),
        *("-drive", f"file={IMAGE}/disk,format=raw,if=none,id=root", "-device", "nvme,drive=root,serial=root"),
        *("-drive", f"file={disk},format=raw,if=virtio"),
        *("-nic", f"user,model=virtio,restrict=on,hostfwd=tcp:{grpc}-:7233,hostfwd=tcp:{http}-:7243"),
        *("-chardev", f"socket,id=test,fd={theirs.fileno()}"),
        *("-device", "virtio-serial", "-device", "virtserialport,chardev=test,name=test"),
    ]
    with ours, ours.makefile("rwb") as channel, Process(command, pass_fds=[theirs.fileno()]):
        theirs.close()
        guest = Guest(channel, grpc, http)
        guest.run(SETUP)
        disk.unlink()
        yield guest
