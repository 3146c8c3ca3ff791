"""A worker and an app with Temporal's and Inngest's SDKs: python shop.py GRPC_ADDRESS PORT FOLDER.

A charge fails until FOLDER has a file with the name of its order.
"""

import asyncio
import logging
import sys
import threading
from datetime import timedelta
from pathlib import Path

import flask
import inngest
import inngest.flask
from agent import POISON
from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.common import RetryPolicy
from temporalio.worker import UnsandboxedWorkflowRunner, Worker
from werkzeug.serving import make_server

address, port, folder = sys.argv[1:]
HOUR = timedelta(hours=1)


def pay(order, error):
    if not Path(folder, order).exists():
        raise error(f"card declined {POISON}")
    return "paid"


@activity.defn
async def charge(order: str) -> str:
    return pay(order, RuntimeError)


@workflow.defn
class Order:
    @workflow.run
    async def run(self, order: str, attempts: int = 0) -> str:
        retries = RetryPolicy(timedelta(milliseconds=1), 5, HOUR, attempts)
        return await workflow.execute_activity(charge, order, start_to_close_timeout=HOUR, retry_policy=retries)


@workflow.defn
class Approval:
    answer = None

    @workflow.signal
    def approve(self, answer: dict) -> None:
        self.answer = answer

    @workflow.run
    async def run(self) -> dict:
        await workflow.wait_condition(lambda: self.answer is not None)
        return self.answer


functions = inngest.Inngest(app_id="shop")


@functions.create_function(fn_id="invoice", trigger=inngest.TriggerEvent(event="ordered"))
def invoice(ctx):
    ctx.step.run("write", lambda: POISON)
    ctx.step.run("check", lambda: True)
    return ctx.step.run("charge", pay, ctx.event.data["order"], inngest.NonRetriableError)


@functions.create_function(fn_id="remind", trigger=inngest.TriggerEvent(event="unpaid"))
def remind(ctx):
    ctx.step.sleep("wait", HOUR)


async def main():
    logging.disable(logging.CRITICAL)
    app = flask.Flask("shop")
    inngest.flask.serve(app, functions, [invoice, remind])
    threading.Thread(target=make_server("127.0.0.1", int(port), app, threaded=True).serve_forever, daemon=True).start()
    client, runner = await Client.connect(address), UnsandboxedWorkflowRunner()
    # In debug mode, a busy machine does not look like a deadlock.
    await Worker(client, task_queue="shop", workflows=[Order, Approval], activities=[charge], workflow_runner=runner, debug_mode=True).run()


asyncio.run(main())
