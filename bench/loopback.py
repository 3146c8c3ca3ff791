"""Runs a program in a new network namespace that has only loopback, so that nothing in it reaches another machine."""

import fcntl
import os
import socket
import struct
import subprocess
import sys

# Names the namespace that this file has set up. Its value means nothing in another one.
VARIABLE = "STEADFAST_BENCH_NETWORK"
# From netdevice(7). Python needs no `ip` program for these.
SIOCGIFFLAGS, SIOCSIFFLAGS, IFF_UP = 0x8913, 0x8914, 1
IFREQ = struct.Struct("16sH22x")


def enter(command: list[str]) -> str:
    """Replaces this process with the command, in a new namespace. If that is impossible, it returns the reason."""
    prefix = [*unshare(os.geteuid()), sys.executable, __file__]
    try:
        probe = subprocess.run([*prefix, "true"], capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return "`unshare` of util-linux is missing"
    if probe.returncode != 0:
        return probe.stderr.strip().rpartition("\n")[2] or "`unshare` has failed"
    sys.stdout.flush()
    os.execvp(prefix[0], [*prefix, *command])


def is_inside() -> bool:
    """Loopback alone proves nothing, because that of the machine may have a proxy."""
    return os.environ.get(VARIABLE) == namespace() and interfaces_up() == ["lo"]


def unshare(user: int) -> list[str]:
    """Other users than root need a user namespace. They keep their id in it, because PostgreSQL refuses to run as root."""
    return ["unshare", "--net", *(["--map-current-user", "--keep-caps"] if user != 0 else [])]


def namespace() -> str:
    return os.readlink("/proc/self/ns/net")


def interfaces_up() -> list[str]:
    """Some kernels put tunnels into each new namespace, but these are down."""
    return [name for _, name in socket.if_nameindex() if flags(SIOCGIFFLAGS, name) & IFF_UP]


def flags(request: int, interface: str, value: int = 0) -> int:
    with socket.socket() as handle:
        return IFREQ.unpack(fcntl.ioctl(handle, request, IFREQ.pack(interface.encode(), value)))[1]


def set_up_and_run(command: list[str]) -> None:
    if interfaces_up():
        sys.exit("this network namespace is not a new one")
    flags(SIOCSIFFLAGS, "lo", flags(SIOCGIFFLAGS, "lo") | IFF_UP)
    os.execvpe(command[0], command, os.environ | {VARIABLE: namespace()})


if __name__ == "__main__":
    set_up_and_run(sys.argv[1:])
