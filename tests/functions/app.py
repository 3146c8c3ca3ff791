"""A part of app.js with the Python SDK: python app.py PORT LOG."""

import asyncio
import datetime
import json
import sys

import flask
import inngest
import inngest.flask
from inngest.connect import connect
from werkzeug.serving import make_server

port, log_file = sys.argv[1:]
client = inngest.Inngest(app_id="shop")
HOUR = datetime.timedelta(hours=1)


def log(what, value=None):
    with open(log_file, "a") as file:
        file.write(json.dumps([what, value]) + "\n")
    return value


def define(name, **options):
    return client.create_function(fn_id=name, trigger=inngest.TriggerEvent(event=name), **options)


@define("double")
def double(ctx):
    return ctx.event.data["n"] * 2


@define("tour")
def tour(ctx):
    def flaky():
        if log("flaky", ctx.attempt) == 0:
            raise RuntimeError("not yet")
        return ctx.attempt

    step = ctx.step
    first = step.run("first", lambda: log("first", ctx.event.data))
    step.sleep("nap", datetime.timedelta(seconds=1))
    paid = step.wait_for_event("payment", event="paid", timeout=HOUR, if_exp="async.data.order == event.data.order")
    both = ctx.group.parallel(tuple(lambda side=side: step.run(side, log, side, side) for side in ("left", "right")))
    attempt = step.run("flaky", flaky)
    doubled = step.invoke("double", function=double, data={"n": 21})
    step.send_event("tell", inngest.Event(name="toured"))
    return {"first": first, "paid": paid.data, "both": both, "flaky": attempt, "doubled": doubled}


@define("doomed", on_failure=lambda ctx: log("onFailure", ctx.event.data["error"]["message"]))
def doomed(ctx):
    def charge():
        raise inngest.NonRetriableError("no such account")

    ctx.step.run("charge", charge)


async def work():
    worker = connect([(client, functions)])
    log("ready")
    await worker.start()


functions = [double, tour, doomed]
if port == "connect":
    asyncio.run(work())
else:
    app = flask.Flask(__name__)
    inngest.flask.serve(app, client, functions)
    server = make_server("127.0.0.1", int(port), app, threaded=True)
    log("ready")
    server.serve_forever()
