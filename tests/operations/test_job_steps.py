"""The steps of jobs under kills, in the commands, and in an export."""

import json
import random
import subprocess
from pathlib import Path

from client import eventually
from http_api import request
from own_server import Server, binary

ROOT = Path(__file__).parents[2]
STEPS = ["fetch", "charge", "update", "mail"]
ORDERS = 300


def call(server, operation, **arguments):
    return request("POST", f"/jobs/v1/default/orders/{operation}", arguments, address=server.http_address).json


def steadfast(*arguments):
    return subprocess.run([binary(), *map(str, arguments)], capture_output=True, text=True, check=True).stdout


def sample_with_our_packages(folder):
    """The sample's own packages may not be installed."""
    (folder / "node_modules").mkdir()
    (folder / "node_modules/bullmq").symlink_to(ROOT / "node_modules/bullmq")
    (folder / "node_modules/steadfast-bullmq").symlink_to(ROOT / "clients/bullmq")
    (folder / "payment.mjs").write_text((ROOT / "samples/jobs/payment.js").read_text())
    return folder / "payment.mjs"


def test_with_kills_no_finished_step_runs_again_and_an_order_has_one_key(tmp_path):
    server, ledger = Server("-f", str(tmp_path / "db")), tmp_path / "ledger"
    ledger.touch()
    command = ["node", Path(__file__).with_name("payment_worker.mjs"), f"http://{server.http_address}", sample_with_our_packages(tmp_path), ledger]
    worker = subprocess.Popen(command)
    try:
        call(server, "addMany", jobs=[{"data": {"id": n}, "attempts": 100} for n in range(1, ORDERS + 1)])
        for index, runs in enumerate(sorted(random.sample(range(10, 4 * ORDERS), 9))):
            eventually(lambda runs=runs: ledger.read_text().count("\n") >= runs, every=0.01)
            if index % 3 == 1:
                server.kill()
                server = Server("-f", str(tmp_path / "db"), after=server)
            else:
                worker.kill()
                worker.wait()
                worker = subprocess.Popen(command)
        eventually(lambda: call(server, "describe")["counts"]["completed"] == ORDERS)
        jobs = call(server, "list", state="completed", limit=ORDERS)["jobs"]
    finally:
        worker.kill()
        server.kill()
    runs = [json.loads(line) for line in ledger.read_text().splitlines()]
    for job in jobs:
        own = [run for run in runs if run["id"] == job["data"]["id"]]
        # A step only begins when the one before it has finished.
        places = [STEPS.index(run["step"]) for run in own]
        assert (places, set(places)) == (sorted(places), {0, 1, 2, 3}), own
        assert {run["key"] for run in own if run["step"] == "charge"} == {job["result"]}
    assert len({job["result"] for job in jobs}) == ORDERS
    assert any(job["attemptsStarted"] > 1 for job in jobs)


def begin(server):
    call(server, "take", token="t")
    return call(server, "beginStep", id="1", token="t", name="charge")


def test_steps_and_their_keys_survive_an_export_and_a_retry_but_no_start_over(tmp_path):
    with Server("-f", str(tmp_path / "old")) as server:
        call(server, "add")
        key = begin(server)["idempotencyKey"]
        saves = [call(server, "saveStep", id="1", token="t", name="charge", result=result).get("code") for result in ("ch_1", "ch_1", "ch_2")]
        assert saves == [None, None, "step-exists"]
        call(server, "fail", id="1", token="t")
    steadfast("export", "-f", tmp_path / "old", tmp_path / "export")
    steadfast("import", "-f", tmp_path / "new", tmp_path / "export")
    with Server("-f", str(tmp_path / "new")) as server:
        address = ["--address", server.address]
        assert 'charge (attempt 1) "ch_1"' in steadfast("job", "show", "orders", 1, *address)
        [step] = json.loads(steadfast("job", "show", "orders", 1, "-o", "json", *address))["steps"]
        assert (step["name"], step["result"]) == ("charge", "ch_1")

        steadfast("job", "retry", "orders", 1, *address)
        begun = begin(server)
        assert (begun["done"]["result"], begun["idempotencyKey"]) == ("ch_1", key)
        keys = {key}
        for chosen in ([1], ["--yes"]):
            call(server, "saveStep", id="1", token="t", name="charge", result="ch_1")
            call(server, "fail", id="1", token="t")
            steadfast("job", "retry", "orders", *chosen, "--start-over", *address)
            begun = begin(server)
            assert ("done" in begun, begun["idempotencyKey"] in keys, call(server, "steps", id="1")["steps"]) == (False, False, [])
            keys.add(begun["idempotencyKey"])
