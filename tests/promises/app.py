"""The Inngest app whose runs are in the fixtures. It connects to the server, so no fixture has the address of an app."""

import asyncio
import sys
from datetime import timedelta

import inngest
from inngest.connect import connect

client = inngest.Inngest(app_id="shop")


@client.create_function(fn_id="order", trigger=inngest.TriggerEvent(event="ordered"))
def order(ctx):
    # The argument of the program shows which process has run the step.
    label = ctx.step.run("reserve", lambda: sys.argv[1])
    same_order = "async.data.order == event.data.order"
    paid = ctx.step.wait_for_event("payment", event="paid", timeout=timedelta(days=36_500), if_exp=same_order)
    return {"reservedBy": label, "paid": paid.data}


async def work():
    await connect([(client, [order])]).start()


asyncio.run(work())
