"""What a busy worker and the server tell each other without activity heartbeats: worker commands, and worker heartbeats."""

import commands as c
import pytest
from client import Client, eventually
from own_server import started
from own_service import own
from scene import Scene
from temporalio.api.nexusservices.workerservice.v1 import ExecuteCommandsRequest

pytestmark = [pytest.mark.own_server, pytest.mark.ours]

SETTINGS = ["frontend.WorkerCommandsEnabled=true", "system.enableCancelActivityWorkerCommand=true"]


@pytest.fixture
def server():
    with started(SETTINGS) as server:
        yield server


@pytest.fixture
def w(server):
    return Scene(server.client)


def canceled_tokens(w, control_queue):
    """Takes the next commands from a worker's control queue. Returns the task tokens that they name."""
    task = w.poll({"name": control_queue}, kind="Nexus")
    start = task.request.start_operation
    assert start.service == "temporal.api.nexusservices.workerservice.v1.WorkerService"
    assert start.operation == "ExecuteCommands"
    done = {"start_operation": {"sync_success": {}}}
    w.call("RespondNexusTaskCompleted", task_token=task.task_token, response=done)
    commands = ExecuteCommandsRequest.FromString(start.payload.data).commands
    return [command.cancel_activity.task_token for command in commands]


def test_a_worker_learns_that_its_activity_is_canceled(w):
    assert w.call("DescribeNamespace").namespace_info.capabilities.worker_commands
    w.begin(c.activity("a"))
    task = w.poll_activity(worker_control_task_queue="control")
    w.signal()
    w.step(c.cancel_activity(5))
    assert canceled_tokens(w, "control") == [task.task_token]
    w.cancel_activity(task)
    w.wait_for("ActivityTaskCanceled")


def test_each_worker_learns_that_the_workflow_of_its_activity_has_closed(w):
    w.begin(c.activity("a"), c.activity("b"))
    tasks = {queue: w.poll_activity(worker_control_task_queue=queue) for queue in ("one", "two")}
    w.terminate()
    for queue, task in tasks.items():
        assert canceled_tokens(w, queue) == [task.task_token]


def test_a_worker_is_there_while_heartbeats_on_another_connection_say_that_it_has_tasks(server, w):
    def is_stuck():
        answer = own("ExplainExecution", workflow_id=w.id, address=server.http_address)
        return answer.json["explanation"]["condition"] == "CONDITION_STUCK"

    polling, beating = Client(server.address), Client(server.address)
    w.begin(c.activity("running"), c.activity("waiting"))
    Scene(polling).poll_activity({"name": w.queue}, identity="full", worker_instance_key="key")
    polling.channel.close()
    eventually(is_stuck)
    beat = {
        "worker_identity": "full",
        "worker_instance_key": "key",
        "task_queue": w.queue,
        "status": "WORKER_STATUS_RUNNING",
        "activity_task_slots_info": {"current_used_slots": 1},
    }
    beating("RecordWorkerHeartbeat", worker_heartbeat=[beat])
    assert not is_stuck()
    beating.channel.close()
    eventually(is_stuck)
