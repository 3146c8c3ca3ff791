"""Runs the image's containers as processes, each on its own loopback address: with their commands, variables and health check."""

import json
import re
import socket
import socketserver
import struct
import threading
from contextlib import contextmanager

from programs import ROOT, Process, own_ip, steadfast

IMAGE = (ROOT / "Dockerfile").read_text().rpartition("\nFROM ")[2]
[PROGRAM] = json.loads(re.search(r"^ENTRYPOINT (.*)", IMAGE, re.MULTILINE)[1])
HEALTH_CHECK = json.loads(re.search(r"^HEALTHCHECK .* CMD (.*)", IMAGE, re.MULTILINE)[1])


class Container(Process):
    """`folder` stands for the volume at /data."""

    def __init__(self, command, env, folder):
        self.ip = own_ip()
        self.env = {name: value.replace("/data/", f"{folder}/") for name, value in env.items()} | {"STEADFAST_IP": self.ip}
        super().__init__([word.replace("/data/", f"{folder}/") for word in command], self.env, folder)

    def exec(self, program, *arguments, env=None):
        assert program in (PROGRAM, "steadfast"), "the image has no other program"
        return steadfast(*arguments, env=self.env | {"TEMPORAL_ADDRESS": f"{self.ip}:7233"} | (env or {}))

    def is_healthy(self):
        return {0: True, 1: False}[self.exec(*HEALTH_CHECK).returncode]


@contextmanager
def name_server(containers):
    """Stands for Docker's DNS, and gives its port. `containers` has them by name, and may change."""

    def answer(request, client, _):
        query, channel = request
        question = query[12 : query.index(0, 12) + 5]
        found = containers.get(question[1 : 1 + question[0]].decode())
        has_record = found is not None and question.endswith(b"\0\1\0\1")
        header = query[:2] + struct.pack("!5H", 0x8180 if found else 0x8183, 1, has_record, 0, 0)
        record = struct.pack("!3HIH", 0xC00C, 1, 1, 600, 4) + socket.inet_aton(found.ip) if has_record else b""
        channel.sendto(header + question + record, client)

    with socketserver.UDPServer(("127.0.0.1", 0), answer) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
