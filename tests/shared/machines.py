"""Pretended machines: each has its own host name, and all share a wall clock that a test can move."""

import os
import struct
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path


class Machines:
    def __init__(self, folder):
        self.folder, self.offset = folder / "machines", 0
        self.folder.mkdir()
        (self.folder / "clock").write_bytes(struct.pack("q", 0))
        source = Path(__file__).with_name("machine.c")
        subprocess.run([os.environ.get("CC", "cc"), "-shared", "-fPIC", "-o", self.folder / "machine.so", source], check=True)

    def env(self, host="web1", **more):
        """The variables for a process on that machine."""
        (self.folder / host).mkdir(exist_ok=True)
        paths = {"LD_PRELOAD": "machine.so", "MACHINE_CLOCK": "clock", "TMPDIR": host}
        return os.environ | {name: str(self.folder / path) for name, path in paths.items()} | {"MACHINE_HOST": host, "TZ": "UTC"} | more

    def now(self):
        return datetime.fromtimestamp(time.time() + self.offset, UTC)

    def advance(self, seconds):
        self.offset += round(seconds)
        with open(self.folder / "clock", "r+b") as clock:
            clock.write(struct.pack("q", self.offset))

    def advance_to(self, hour, minute, second=0):
        """To the next such time in UTC."""
        self.advance((hour * 3600 + minute * 60 + second - self.now().timestamp()) % 86400)
