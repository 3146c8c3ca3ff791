"""docs/operate/runbooks/stuck-functions.md"""

import json

from client import until
from http_api import request
from own_server import free_port
from runbook import Trial


async def test_stuck_functions(tmp_path):
    with Trial("stuck-functions", tmp_path) as trial:

        def register(url):
            steps = {"step": {"runtime": {"url": url}, "retries": {"attempts": 0}}}
            app = {"appName": "shop", "url": url, "functions": [{"id": "shop-mail", "triggers": [{"event": "paid"}], "steps": steps}]}
            reply = request("POST", "/fn/register", app, {"Authorization": f"Bearer {trial.key('write')}"}, address=trial.http)
            assert reply.status == 200, reply.text

        async def until_why_says(words):
            async def check():
                return words in await trial.run("why")

            await until(check)

        async def until_failed(count):
            async def check():
                return [it["failed"] for it in await trial.run_as_json("functions")] == [count]

            await until(check)

        register(f"http://127.0.0.1:{free_port()}/")
        trial.api("namespaces/default/events", {"json": json.dumps({"name": "paid"})})

        async def has_run():
            return trial.api("namespaces/default/function-runs").get("runs")

        [run] = await until(has_run)
        assert run["id"] in await trial.run("runs", FUNCTION="shop-mail", RUN=run["id"])
        await until_why_says("cannot reach the app")
        [event] = await trial.run_as_json("events", EVENT="paid")
        assert event["outcomes"][0]["function"] == "shop-mail"
        register(f"http://{trial.http}/no-app")
        await until_failed(1)
        await trial.run("rerun", flags=" --yes")
        await until_failed(2)
