"""Jobs and functions in trouble, made over HTTP."""

from typing import Any

from http_api import request
from own_server import Server


def post(server: Server, path: str, body: object) -> Any:
    reply = request("POST", path, body, address=server.http_address)
    assert reply.status == 200, reply.text
    return reply.json


def jobs(server: Server, queue: str, operation: str, **arguments: object) -> Any:
    return post(server, f"/jobs/v1/default/{queue}/{operation}", arguments)


def fail_next_job(server: Server, queue: str, error: str) -> None:
    [job] = jobs(server, queue, "take", token="w", waitMs=30_000)["jobs"]
    jobs(server, queue, "fail", id=job["id"], token="w", error=error)


def job_that_fails(server: Server, queue: str, error: str, **options: object) -> None:
    jobs(server, queue, "add", **options)
    fail_next_job(server, queue, error)


def send_to_new_function(server: Server, url: str, retries: int = 20) -> None:
    """Registers the function `shop-sync` of an app at this URL, and starts a run."""
    steps = {"step": {"runtime": {"url": url}, "retries": {"attempts": retries}}}
    function = {"id": "shop-sync", "triggers": [{"event": "sync"}], "steps": steps}
    post(server, "/fn/register", {"appName": "shop", "url": url, "functions": [function]})
    post(server, "/e/any", {"name": "sync"})
