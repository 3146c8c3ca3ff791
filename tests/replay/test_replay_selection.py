"""Which runs `steadfast replay` checks, how it counts them, and where it takes them from."""

import json
import subprocess
import uuid

import grpc
import pytest
from changes import CHARGE, FAIL, FINISH, RESERVE, SHIP, Change, only
from client import eventually, payloads
from deploys import SDKS, TASK_QUEUE, WORKERS, Deploy, Run, Worker, blamed
from http_api import request
from own_server import Reference, binary
from scripts import begin, python_workers, summaries

pytestmark = [pytest.mark.own_server, pytest.mark.slow]

ORDER = """
import { serve, workflow } from 'SDK';
const order = workflow('Order', async (ctx, input) => {
  await ctx.step('check', () => {});
  BODY
  await ctx.step('note', () => {});
  await ctx.signal('finish');
});
await serve({ taskQueue: 'orders', workflows: [order] });
"""
REFUND = "if (input.number === 37) await ctx.step('refund', () => {});"


def order_worker(deploy, body):
    file = deploy.folder / "order.mjs"
    file.write_text(ORDER.replace("BODY", body).replace("SDK", (WORKERS.parents[2] / "clients/workflows/dist/index.js").as_uri()))
    return Worker(("node", file), deploy.old.env)


def start(client, name, value=None, queue=TASK_QUEUE):
    fields = {"workflow_type": {"name": "Order"}, "task_queue": {"name": queue}, "input": payloads(value)}
    client("StartWorkflowExecution", workflow_id=name, request_id=str(uuid.uuid4()), **fields)
    return Run(client, name)


def test_rare_paths_and_rare_data_are_found_and_counted(deploy_of, server):
    deploy = deploy_of("small", {})
    with order_worker(deploy, REFUND).start(server.address):
        for run in [start(server.client, f"order-{n}", {"number": n, "address": None if n == 55 else {}}) for n in range(100)]:
            eventually(run.outcome)

    def check(body, *flags):
        return deploy.report(order_worker(deploy, body), *flags)

    report = check(REFUND.replace("refund", "repay"))
    assert summaries(report) == ["1 of 100 open runs of Order would stop: at step 2 it ran step `refund`, and the new code runs step `repay`."]
    assert report["findings"][0]["examples"][0]["workflowId"] == "order-37"
    assert report["findings"][0]["place"].endswith("order.mjs:5")
    assert (report["paths"], report["replayed"], report["isSample"]) == (2, 100, False)
    for_one_value = REFUND + "if (input.number === 61) await ctx.sleep(1);"
    assert check(for_one_value)["broken"] == 1

    sample = check(REFUND, "--sample")
    assert sample["isSample"] and sample["replayed"] < 12
    assert sample["summary"] == f"The new code fits a sample of {sample['replayed']} of 100 open runs (2 paths)."
    assert summaries(check(REFUND + "input.address.city;", "--sample")) == ["1 of 100 open runs of Order would stop: the new code raises an error."]
    assert check(REFUND + "await ctx.sleep(1);", "--sample")["broken"] == 100

    for_old_runs = REFUND + "if (input.number < 10) await ctx.sleep(1);"
    assert summaries(check(for_old_runs, "--sample"))[0].startswith("At least 1 of 100")
    assert summaries(check(for_old_runs, "--all"))[0].startswith("10 of 100")
    assert check(for_old_runs, "--query", "WorkflowId = ‘order-20’ OR WorkflowId = 'order-21'")["summary"].startswith("The new code fits 2 open")


def test_a_child_with_another_id(deploy_of, server):
    code = """
@workflow.defn
class Parent(Base):
    @workflow.run
    async def run(self):
        await workflow.execute_child_workflow("Child", id="new" if IS_NEW else "old", task_queue="children")
"""
    deploy = deploy_of("small", {})
    old, new = python_workers(deploy, code)
    with old.start(server.address):
        begin(server.client, "Parent")
    assert summaries(deploy.report(new, "--task-queue", TASK_QUEUE)) == [
        "1 of 1 open run of Parent would stop: at step 1 it started child `Child`, and the new code does so with another id."
    ]


def test_it_names_what_it_leaves_out(deploy_of, server):
    deploy, client = deploy_of("small", {}), server.client
    start(client, "elsewhere", queue="Ann's queue")
    assert deploy.report(deploy.new)["error"].startswith("nothing was checked: orders has no runs")
    assert deploy.report(deploy.new, "--task-queue", TASK_QUEUE)["result"] == "fits"
    version = {"deployment_options": {"deployment_name": "shop", "build_id": "v1", "worker_versioning_mode": "WORKER_VERSIONING_MODE_VERSIONED"}}
    poll = client.future("PollWorkflowTaskQueue", task_queue={"name": TASK_QUEUE}, **version)
    eventually(lambda: client("SetWorkerDeploymentCurrentVersion", deployment_name="shop", build_id="v1"), despite=[grpc.RpcError])
    start(client, "pinned")
    client("RespondWorkflowTaskCompleted", task_token=poll.result().task_token, versioning_behavior="VERSIONING_BEHAVIOR_PINNED", **version)

    report = deploy.report(deploy.new)
    assert (report["result"], report["runs"], report["pinned"]) == ("fits", 0, 1)
    assert "1 open run on other task queues: Ann's queue" in report["notChecked"][0]
    worker = Worker(deploy.new.command, deploy.new.env | {"TASK_QUEUE": "Ann's queue"})
    assert blamed(deploy.report(worker, "--task-queue", "Ann's queue")) == {"Order"}
    assert 'has not polled the task queue "billing"' in deploy.report(worker, "--task-queue", "billing", "--timeout", "10s")["error"]


def test_paused_and_stuck_runs_count(deploy_of, server):
    deploy = deploy_of("small", only("ActivityRenamed"))
    deploy.bring_to_rest()
    deploy.for_real()
    server.client("PauseWorkflowExecution", workflow_id="ActivityRenamed", request_id="1")
    assert "would stay stuck" in summaries(deploy.report(deploy.new))[0]
    assert deploy.report(deploy.old)["summary"].startswith("The new code fits 1 open run")


@pytest.mark.parametrize("sdk", SDKS)
def test_closed_runs_cover_later_steps(deploy_of, server, sdk):
    changes = {
        "Completes": Change([FINISH, RESERVE], [FINISH, RESERVE]),
        "Fails": Change([FINISH, RESERVE, FAIL], [FINISH, RESERVE, FAIL]),
        "Renamed": Change([FINISH, RESERVE], [FINISH, CHARGE]),
        "Longer": Change([FINISH, RESERVE], [FINISH, RESERVE, SHIP]),
    }
    deploy = deploy_of(sdk, changes)
    deploy.bring_to_rest()
    with deploy.old.start(server.address):
        for run in deploy.runs:
            run.signal("finish")
        eventually(lambda: all(run.outcome() in ("completes", "fails") for run in deploy.runs))
    assert summaries(deploy.report(deploy.new, "--closed")) == [
        "1 of 1 closed run of Longer would not replay: at step 2 it completed, and the new code runs activity `ship`.",
        "1 of 1 closed run of Renamed would not replay: at step 1 it ran activity `reserve`, and the new code runs activity `charge`.",
    ]


def test_saved_histories_need_no_server(deploy_of, server, tmp_path):
    deploy, folder = deploy_of("small", only("Unchanged", "ResetRenamed", "LargeRenamed")), tmp_path / "my histories"
    deploy.bring_to_rest()
    live = deploy.report(deploy.new)
    subprocess.run([binary(), "replay", "--address", server.address, "--save", folder], check=True)
    of_http_api = request("GET", "/api/v1/namespaces/default/workflows/ResetRenamed/history", address=server.http_address).text
    server.terminate()
    assert deploy.report(deploy.new, "--from", folder)["findings"] == live["findings"]

    saved = next(folder.glob("ResetRenamed-*.json")).read_text()
    (folder / "http.json").write_text(of_http_api)
    (folder / "powershell.JSON").write_text(saved, encoding="utf-16", newline="\r\n")
    assert deploy.report(deploy.new, "--from", folder)["broken"] == 4

    events = json.loads(saved)["events"]
    for text, words in [(saved[:-20], "EOF"), ("{}", "start of a workflow"), (json.dumps(events[:2] + events[3:]), "lacks event 3")]:
        (folder / "bad.json").write_text(text)
        error = deploy.report(deploy.old, "--from", folder)["error"]
        assert "bad.json is no history" in error and words in error


@pytest.mark.needs("temporal")
def test_the_runs_of_temporals_server(tmp_path, builds):
    with Reference() as server:
        deploy = Deploy(server, tmp_path, builds, "python", only("Unchanged", "UpdateKept", "SignalledLocal", "ActivityRenamed"))
        deploy.bring_to_rest()
        eventually(lambda: server.client("CountWorkflowExecutions", query="ExecutionStatus = 'Running'").count == 4)
        report = deploy.report(deploy.new)
        assert (report["runs"], blamed(report)) == (4, {"ActivityRenamed"})
