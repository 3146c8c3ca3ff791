"""`steadfast replay` finds the pending activities that the new code cannot take, and runs none."""

import pytest
from changes import Change, activity
from client import eventually
from deploys import SLOW_SDKS_AT_NIGHT, Worker
from scripts import begin, python_workers, summaries

pytestmark = [pytest.mark.own_server, pytest.mark.slow]

CODE = """
Parcel = make_dataclass("Parcel", [("to", str), ("weight", int)] if IS_NEW else [("to", str)])

def retried(function):
    ACTIVITIES.append(activity.defn(function))

def fail():
    effect(activity.info().activity_type)
    raise RuntimeError("not yet")

@retried
async def field_added(parcel: Parcel): fail()

@retried
async def no_arguments(): fail()

if IS_NEW:
    @retried
    async def parameter_added(parcel: dict, express: bool): fail()

    @retried
    async def default_added(parcel: dict, express: bool = False): fail()
else:
    @retried
    async def parameter_added(parcel: dict): fail()

    @retried
    async def default_added(parcel: dict): fail()

    @retried
    async def removed(parcel: dict): fail()

class Calls:
    @workflow.run
    async def run(self):
        name = workflow.info().workflow_type
        arguments = [] if name == "no_arguments" else [{"to": "Ann"}]
        queue = "mail" if name == "elsewhere" else None
        await workflow.execute_activity(name, args=arguments, task_queue=queue, start_to_close_timeout=timedelta(hours=1))

TYPES = [workflow.defn(name=name)(type("Calls", (Base,), {"run": Calls.run})) for name in NAMES]
"""
NAMES = ["field_added", "no_arguments", "parameter_added", "default_added", "removed", "elsewhere"]


def test_python_checks_names_and_arguments(deploy_of, server):
    deploy = deploy_of("small", {})
    old, new = python_workers(deploy, CODE.replace("NAMES", repr(NAMES)))
    with old.start(server.address):
        for name in NAMES:
            begin(server.client, name)
        eventually(lambda: len(set(deploy.effects())) == 5)
    effects = deploy.effects()
    report = deploy.report(new)
    assert deploy.effects() == effects
    assert summaries(report) == [
        "1 of 1 open run of field_added would not get past a pending activity: `field_added` cannot take its recorded arguments.",
        "1 of 1 open run of parameter_added would not get past a pending activity: `parameter_added` cannot take its recorded arguments.",
        "1 of 1 open run of removed would not get past a pending activity: the worker does not have the activity `removed`.",
    ]
    assert "Pending activities that are left to other workers: 1 `elsewhere`." in report["notChecked"]

    # Only the program that the deploy replaces has polled that queue.
    for kind in ("Workflow", "Activity"):
        queue = {"name": "orders" if kind == "Workflow" else "mail"}
        description = {"task_queue": queue, "task_queue_type": f"TASK_QUEUE_TYPE_{kind.upper()}"}
        server.client.future(f"Poll{kind}TaskQueue", task_queue=queue, identity="old")
        eventually(lambda it=description: "old" in [poller.identity for poller in server.client("DescribeTaskQueue", **it).pollers])
    report = deploy.report(new, "--query", "WorkflowType = 'elsewhere'")
    assert summaries(report) == ["1 of 1 open run of elsewhere would not get past a pending activity: the worker does not have the activity `elsewhere`."]


LENIENT = """
from temporalio.converter import DataConverter, DefaultPayloadConverter

class Lenient(DefaultPayloadConverter):
    def from_payloads(self, payloads, type_hints=None):
        return [None for _ in payloads]

async def connect():
    return await Client.connect(os.environ["TEMPORAL_ADDRESS"], data_converter=DataConverter(payload_converter_class=Lenient))
"""


def test_no_activity_runs_with_a_converter_that_accepts_anything(deploy_of, server):
    deploy = deploy_of("small", {})
    old, _ = python_workers(deploy, CODE.replace("NAMES", "['field_added']") + LENIENT)
    with old.start(server.address):
        begin(server.client, "field_added")
        eventually(deploy.effects)
    effects = deploy.effects()
    assert deploy.report(old)["result"] == "fits"
    assert deploy.effects() == effects


@pytest.mark.parametrize("sdk", [it for it in SLOW_SDKS_AT_NIGHT if it != "python"])
def test_an_activity_that_the_worker_lacks(deploy_of, server, sdk):
    deploy = deploy_of(sdk, {name: Change([activity(name)], [activity(name)]) for name in ("hold", "holdAgain")})
    deploy.bring_to_rest()
    effects = deploy.effects()
    new = Worker(deploy.new.command, deploy.new.env | {"WITHOUT_ACTIVITY": "holdAgain"})
    report = deploy.report(new)
    assert deploy.effects() == effects
    if sdk in ("go", "java"):
        assert "Pending activities that this worker cannot try without running them: 1 `hold`, 1 `holdAgain`." in report["notChecked"]
        return
    assert summaries(report) == ["1 of 1 open run of holdAgain would not get past a pending activity: the worker does not have the activity `holdAgain`."]

    server.client.future("PollActivityTaskQueue", task_queue={"name": "orders"}, identity="only-activities")
    description = {"task_queue": {"name": "orders"}, "task_queue_type": "TASK_QUEUE_TYPE_ACTIVITY"}
    eventually(lambda: "only-activities" in [it.identity for it in server.client("DescribeTaskQueue", **description).pollers])
    report = deploy.report(new)
    assert report["findings"] == []
    assert "Pending activities that are left to other workers: 1 `holdAgain`." in report["notChecked"]
