"""A server of the soak test on its own store, and what can be measured of both from outside."""

import re
import subprocess
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import http_api
from client import eventually
from own_server import binary, free_port
from stores import STORES, Figures, bytes_in, cpu_seconds
from workflows import ATTRIBUTE


class Server:
    """`name` is that of a store, with `+cold` after it for a cold store. `parts` ends the processes, and deletes their files."""

    def __init__(self, name: str, retention: int, log: Path, parts: ExitStack) -> None:
        folder = Path(parts.enter_context(tempfile.TemporaryDirectory(prefix="soak-")))
        self._store = STORES[name.removesuffix("+cold")](folder)
        parts.callback(self._store.stop)
        self._bucket = folder / "bucket" if name.endswith("+cold") else None
        port, http_port = free_port(), free_port()
        self.address, self.http_address = f"127.0.0.1:{port}", f"127.0.0.1:{http_port}"
        flags = [f"--port={port}", f"--http-port={http_port}", f"--ui-port={free_port()}", *self._store.flags]
        flags += [f"--search-attribute={ATTRIBUTE}=Keyword", '--dynamic-config-value=system.namespaceMinRetentionLocal="1s"']
        flags += ["--dynamic-config-value=retention.gracePeriod=0"]
        if self._bucket:
            self._bucket.mkdir()
            flags += [f"--cold-store=file://{self._bucket}", f"--cold-after={retention // 6}s", f"--cold-keep={retention}s"]
        self._log = log
        with log.open("w") as output:
            # In a session of its own, it outlives a Ctrl-C, and finishes the open orders.
            self._child = subprocess.Popen([binary(), "start", *flags], stdout=output, stderr=output, start_new_session=True)
        parts.callback(self._child.wait)
        parts.callback(self._child.kill)
        eventually(self._is_ready, despite=(OSError,))
        self._last = (time.monotonic(), self._cpu_seconds())

    def _check_it_runs(self) -> None:
        if self._child.poll() is not None:
            raise RuntimeError(f"the server has ended with {self._child.returncode}: {self._log.read_text()[-1000:]}")

    def _is_ready(self) -> bool:
        self._check_it_runs()
        return http_api.get("/readyz", address=self.http_address).status == 200

    def _cpu_seconds(self) -> float:
        return cpu_seconds(self._child.pid) + self._store.cpu_seconds()

    def figures(self) -> Figures:
        self._check_it_runs()
        process = Path(f"/proc/{self._child.pid}")
        status = {name: int(value) for name, value in re.findall(r"(\w+):\s+(\d+)", (process / "status").read_text())}
        (then, before), self._last = self._last, (time.monotonic(), self._cpu_seconds())
        return {
            **self._store.figures(),
            **({"bytes: bucket": bytes_in(self._bucket)} if self._bucket else {}),
            # The pages of files that the kernel has mapped are not the server's own.
            "memory: server": 1024 * (status["RssAnon"] + status["VmSwap"]),
            "handles: threads": status["Threads"],
            "handles: descriptors": len(list((process / "fd").iterdir())),
            "cpu: server and database": round(100 * (self._last[1] - before) / (self._last[0] - then), 2),
        }
