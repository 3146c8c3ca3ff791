"""Reads a server's metrics: directly, or through a real Prometheus with the configuration in `ops/`."""

import re
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path

from client import eventually
from http_api import request
from own_server import free_port

ROOT = Path(__file__).resolve().parents[2]
OPS = ROOT / "ops"


class Scrape:
    """One answer of /metrics."""

    def __init__(self, server):
        headers = server.admin.headers if hasattr(server, "admin") else None
        reply = request("GET", "/metrics", headers=headers, address=server.http_address)
        assert reply.status == 200, reply.text
        self.text = reply.text
        lines = re.findall(r"^(\w+)(\{.*\})? (\S+)$", self.text, re.MULTILINE)
        self.series = [
            (name, dict(re.findall(r'(\w+)="([^"]*)"', labels)), float(value))
            for name, labels, value in lines
        ]
        keys = {(name, frozenset(labels.items())) for name, labels, _ in self.series}
        assert len(keys) == len(self.series), "a series is there twice"

    def select(self, name, **labels):
        return [it for it in self.series if it[0] == name and labels.items() <= it[1].items()]

    def __call__(self, name, **labels):
        """The sum of the series with these labels. None if there is none, which is not the same as 0."""
        values = [value for _, _, value in self.select(name, **labels)]
        return sum(values) if values else None

    def values_of(self, label, name, **labels):
        return {found[label] for _, found, _ in self.select(name, **labels)}


def reaches(server, value, name, **labels):
    """Waits until a metric has this value. Returns that scrape."""

    def look():
        scrape = Scrape(server)
        assert scrape(name, **labels) == value, f"{name} {labels}"
        return scrape

    return eventually(look, every=0.2)


def promtool(*arguments, text=None):
    return subprocess.run(["promtool", *arguments], input=text, capture_output=True, text=True)


class Prometheus:
    def __init__(self, address):
        self.address = address

    def get(self, path, **query):
        try:
            reply = request("GET", f"/api/v1/{path}", address=self.address, **query)
        except OSError as error:
            raise AssertionError(error) from None
        assert reply.status == 200, f"{query}: {reply.text}"
        return reply.json["data"]

    def values(self, query):
        """The values that a query has now, without those that are not a number."""
        values = [found["value"][1] for found in self.get("query", query=query)["result"]]
        return [float(value) for value in values if value != "NaN"]

    def wait_for(self, query):
        def look():
            assert self.values(query), f"no data: {query}"
            return True

        eventually(look, every=0.2)


@contextmanager
def prometheus(server, folder):
    """Runs Prometheus with the sample configuration. Only the server's address and the intervals differ."""
    config = (OPS / "prometheus/prometheus.yml").read_text()
    config = config.replace("127.0.0.1:7243", server.http_address).replace(": 15s", ": 1s")
    (folder / "prometheus.yml").write_text(config)
    shutil.copy(OPS / "prometheus/alerts.yml", folder)
    address = f"127.0.0.1:{free_port()}"
    options = ["--config.file=prometheus.yml", "--storage.tsdb.path=prometheus", "--log.level=warn"]
    child = subprocess.Popen(
        ["prometheus", *options, f"--web.listen-address={address}"], cwd=folder
    )
    try:
        yield Prometheus(address)
    finally:
        child.kill()
        child.wait()
