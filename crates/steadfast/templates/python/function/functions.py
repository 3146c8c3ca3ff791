from datetime import timedelta

import inngest
from client import client


@client.create_function(fn_id="greet", trigger=inngest.TriggerEvent(event="user/arrived"))
def greet(ctx: inngest.ContextSync) -> str:
    name = ctx.event.data["name"]
    ctx.step.run("hello", lambda: print(f"Hello, {name}!"))
    ctx.step.sleep("pause", timedelta(seconds=5))
    ctx.step.run("goodbye", lambda: print(f"Goodbye, {name}!"))
    return f"Greeted {name}"
