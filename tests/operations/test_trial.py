"""A server with --trial leaves alone what the original calls (docs/operate/backup.md#serve-a-copy)."""

from contextlib import closing

from client import eventually
from cold import ColdServer
from http_api import get, post
from receivers import Webhook
from scene import Scene

LOOPBACK = ["--dynamic-config-value", 'callback.allowedAddresses=[{"Pattern":"127.0.0.1:*","AllowInsecure":true}]']


def start_function(server, url):
    steps = {"step": {"id": "step", "runtime": {"type": "http", "url": url}}}
    app = {"appName": "shop", "url": url, "sdk": "js:v4", "functions": [{"id": "shop-f", "triggers": [{"event": "f"}], "steps": steps}]}
    assert post("/fn/register", app, address=server.http_address).status == 200
    assert post("/e/key", {"name": "f", "data": {}}, address=server.http_address).status == 200


def test_a_trial_calls_no_app_and_no_callback_and_writes_in_no_bucket(tmp_path):
    with closing(Webhook()) as app, closing(Webhook()) as callback, ColdServer(tmp_path, "--trial", *LOOPBACK) as trial:
        start_function(trial, app.url)
        scene = Scene(trial.client)
        scene.start(completion_callbacks=[{"nexus": {"url": callback.url}}])
        scene.terminate()
        eventually(lambda: "--trial" in get("/api/v1/namespaces/default/functions/shop-f/why", address=trial.http_address).text)
        eventually(lambda: "--trial" in str(scene.describe().callbacks))
        assert "read-only" in trial.run("cold", "purge", "--yes", code=1)
        assert not app.requests and not callback.requests
        with trial.restarted(*LOOPBACK):
            eventually(lambda: app.requests and callback.requests)
