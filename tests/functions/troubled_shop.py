"""The app of troubled_app.js on a server."""

from typing import Any

from client import eventually
from http_api import request
from shop import HERE, PATIENCE, App, Shop


class TroubledApp(App):
    def start(self) -> None:
        self.command[1] = HERE / "troubled_app.js"
        super().start()


def open_troubled(shop: Shop, name: str = "shop", connects: bool = False, paths: tuple[str, ...] = ("/api/inngest",)) -> App:
    """Starts the app with this name, and lets the apps on these paths register."""
    app = TroubledApp(shop.folder, shop.server.http_address, name, connects=connects, keys=shop.keys)
    shop.apps.append(app)
    for path in () if connects else paths:
        reply = request("PUT", path, {}, address=app.address)
        assert reply.status == 200, reply.text
    eventually(lambda: function(shop, f"{name}-plain"), PATIENCE)
    return app


def function(shop: Shop, function_id: str) -> Any:
    """With its counts. `None` if no app has it."""
    return next((it for it in shop.api("functions", includesCounts="true").get("functions", []) if it["id"] == function_id), None)


def runs(shop: Shop, **query: Any) -> list[Any]:
    """All pages of a list."""
    found, token = [], ""
    while True:
        page = shop.api("function-runs", nextPageToken=token, **query)
        found += page.get("runs", [])
        if not (token := page.get("nextPageToken", "")):
            return found
