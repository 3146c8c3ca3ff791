"""An app of Inngest's Python SDK, which sends its own events. `load.py` has the protocol."""

import logging
import os
import sys
import threading
import time
import urllib.request
import uuid

import flask
import inngest
import inngest.flask
from werkzeug.serving import make_server

os.environ.update(INNGEST_BASE_URL=f"http://{sys.argv[1]}", INNGEST_DEV="1")
client = inngest.Inngest(app_id="drill")


def say(line: str) -> None:
    """One write, because several threads print."""
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


# With a limit, each step needs a permit from the event bus.
@client.create_function(fn_id="drill", trigger=inngest.TriggerEvent(event="drill"), concurrency=[inngest.Concurrency(limit=100)])
def drill(ctx: inngest.ContextSync) -> None:
    number = ctx.event.data["number"]
    # A step may run again, so each run of it counts as an attempt of its own.
    ctx.step.run("work", lambda: say(f"ran {number} {ctx.run_id} {uuid.uuid4()}"))
    say(f"done {number}")


def order(number: int) -> None:
    """Repeats a call that the SDK gives up."""
    while True:
        try:
            client.send_sync(inngest.Event(name="drill", id=f"drill-{number}", data={"number": number}))
            return
        except Exception as error:  # noqa: BLE001
            print(number, error, file=sys.stderr, flush=True)
            time.sleep(0.1)


logging.getLogger("werkzeug").setLevel(logging.ERROR)
app = flask.Flask(__name__)
inngest.flask.serve(app, client, [drill])
server = make_server("127.0.0.1", 0, app, threaded=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{server.port}/api/inngest", method="PUT")).close()
for line in sys.stdin:
    threading.Thread(target=order, args=[int(line)], daemon=True).start()
