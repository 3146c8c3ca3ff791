"""The guides to workflows. `Reader` compares the output that a page shows, and these tests add what it says in prose."""

import json

import pytest
from client import eventually
from own_server import Server, binary
from reader import printed, reading
from temporalio.api.enums.v1 import WorkflowExecutionStatus
from temporalio.api.testservice.v1 import SleepRequest
from temporalio.client import Client, WorkflowUpdateFailedError


class TimeSkipping(Server):
    def start(self):
        self.command = [binary(), "test-server", str(self.ports[0])]
        super().start()

    def skip(self, days):
        path = "/temporal.api.testservice.v1.TestService/UnlockTimeSkippingWithSleep"
        self.client.raw(path, SleepRequest(duration={"seconds": int(days * 86_400)}).SerializeToString()).result()


def start(reader, workflow, workflow_id, *arguments):
    reader.server.client(
        "StartWorkflowExecution",
        workflow_id=workflow_id,
        workflow_type={"name": workflow},
        task_queue={"name": "greetings"},
        input={"payloads": [{"metadata": {"encoding": b"json/plain"}, "data": json.dumps(value).encode()} for value in arguments]},
    )


def ends_as(reader, workflow_id, status):
    def current():
        info = reader.server.client("DescribeWorkflowExecution", execution={"workflow_id": workflow_id}).workflow_execution_info
        return WorkflowExecutionStatus.Name(info.status).removeprefix("WORKFLOW_EXECUTION_STATUS_")

    eventually(lambda: current() != "RUNNING")
    assert current() == status


def test_retries_and_timeouts(tmp_path):
    with reading("retries-and-timeouts", tmp_path) as reader:
        reader.follow()


def test_long_waits(tmp_path):
    with reading("long-waits", tmp_path, TimeSkipping) as reader:
        reader.follow()
        reader.worker.prints("Invoice 1")
        start(reader, "approval", "unanswered")
        expected, today = "Invoice 1\nPlease approve\n", 0
        reader.worker_prints(expected)
        for day, line in [(3, "Reminder: please approve"), (7, "Expense expired"), (30, "Invoice 2")]:
            reader.server.skip(day - 0.5 - today)
            reader.worker_prints(expected)
            reader.server.skip(1)
            expected, today = f"{expected}{line}\n", day + 0.5
            reader.worker_prints(expected)


def test_sagas(tmp_path):
    with reading("sagas", tmp_path) as reader:
        reader.follow()
        ends_as(reader, "trip-7", "FAILED")
        start(reader, "trip", "canceled", "8", ["flight", "hotel"])
        reader.server.client("RequestCancelWorkflowExecution", workflow_execution={"workflow_id": "canceled"})
        reader.run("./run worker")
        ends_as(reader, "canceled", "CANCELED")
        start(reader, "trip", "booked", "9", ["flight", "hotel"])
        ends_as(reader, "booked", "COMPLETED")
        reader.worker_prints("Released 8/flight\nBooked 9/flight\nBooked 9/hotel")


async def test_signals_and_queries(tmp_path):
    with reading("signals-and-queries", tmp_path) as reader:
        assert json.loads(reader.follow("workflow query")) == ["lamp"]
        client = await Client.connect(reader.server.address)
        ends_as(reader, "cart-7", "COMPLETED")
        assert await client.get_workflow_handle("cart-7").query("contents") == ["book", "pen"]
        start(reader, "cart", "empty")
        with pytest.raises(WorkflowUpdateFailedError) as rejected:
            await client.get_workflow_handle("empty").execute_update("checkout")
        assert "the cart is empty" in str(rejected.value.cause)


def test_deploying_code(tmp_path):
    with reading("deploying-code", tmp_path) as reader:

        def has_registered(build):
            version = {"deployment_name": "shop", "build_id": build}
            call = reader.server.client.future("DescribeWorkerDeploymentVersion", deployment_version=version)
            return call.exception() is None and len(call.result().version_task_queues) == 2

        reader.follow("--id order-1")
        reader.worker.prints("Charged 1")
        reader.follow("signal order-2")
        for order in ("order-1", "order-2"):
            ends_as(reader, order, "COMPLETED")
        assert sorted(printed(reader.worker.output)) == ["Charged 2", "Checked 2", "Shipped 1", "Shipped 2"]

        reader.follow("src/worker.ts")
        (_, run_worker), (_, make_current) = reader.remaining.popleft(), reader.remaining.popleft()
        workers = {}
        for order, build in [(3, "v1"), (4, "v2")]:
            reader.run(run_worker.replace("=v1", f"={build}"))
            eventually(lambda build=build: has_registered(build))
            reader.run(make_current.replace('"v1"', f'"{build}"'))
            start(reader, "order", f"order-{order}", order)
            reader.worker.prints(f"Charged {order}")
            workers[order] = reader.worker
        for order, worker in workers.items():
            reader.run(f"steadfast workflow signal order-{order} packed")
            worker.prints(f"Shipped {order}")


def test_child_workflows(tmp_path):
    with reading("child-workflows", tmp_path) as reader:
        assert "[3,1]" in "".join(reader.follow("--wait").split())
        events = reader.server.client("GetWorkflowExecutionHistory", execution={"workflow_id": "book-7-0"}).history.events
        kinds = [event.WhichOneof("attributes") for event in events]
        assert [kind for kind in kinds if kind.startswith("activity")][:2] == ["activity_task_scheduled_event_attributes"] * 2


def test_cancellation(tmp_path):
    with reading("cancellation", tmp_path) as reader:
        reader.follow("workflow pause")
        ends_as(reader, "rental-1", "CANCELED")
        ends_as(reader, "rental-2", "PAUSED")
        reader.follow()
        ends_as(reader, "rental-2", "TERMINATED")
        reader.worker_prints("Released the car")


def test_search_attributes(tmp_path):
    flags = ["--in-memory", "--headless", "--search-attribute", "CustomerId=Keyword"]
    with reading("search-attributes", tmp_path, lambda: Server(*flags)) as reader:
        listed = reader.follow("workflow list")
        assert "order-1" in listed and "order-2" not in listed


def test_starting_workflows(tmp_path):
    with reading("starting-workflows", tmp_path) as reader:
        assert "Greeted Ada" in reader.follow("workflow show")
