"""The app with deferred functions, scores, spans and durable endpoints."""

from client import eventually
from shop import HERE, PATIENCE, App


class AttachedApp(App):
    def start(self):
        self.command = ["node", HERE / "attached_app.js", str(self.port), self.path]
        super().start()


def open_app(shop):
    shop.apps.append(app := AttachedApp(shop.folder, shop.server.http_address, "inngest", keys=shop.keys))
    return app


def described(shop, run_id, is_ready=lambda run: True):
    """Waits until the description of a run meets a condition."""

    def look():
        run = shop.api(f"function-runs/{run_id}")["run"]
        assert is_ready(run), run
        return run

    return eventually(look, PATIENCE, despite=(OSError,))


def waits_for(event):
    return lambda run: any(step.get("target") == event and "endTime" not in step for step in run.get("steps", []))
