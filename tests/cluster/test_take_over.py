"""The second site takes over, while the first one runs or after it was lost."""

import asyncio
import subprocess
import time

import grpc
import pytest
from baskets import add, finish, start, worker
from client import HOUR, TASK_TIMEOUT, Client, eventually, refused
from members import Relay
from sites import Sites
from temporalio.client import Client as SdkClient

QUEUE = {"name": "q"}


@pytest.fixture
def sites(tmp_path):
    with Sites(tmp_path) as sites:
        sites.start()
        yield sites


def schedule_activities(client, workflows, each):
    """Returns their ids."""
    ids = []
    for id in map(str, range(workflows)):
        fields = {"workflow_type": {"name": "T"}, "task_queue": QUEUE, "workflow_task_timeout": TASK_TIMEOUT}
        client("StartWorkflowExecution", workflow_id=id, request_id=id, **fields)
        token = client("PollWorkflowTaskQueue", task_queue=QUEUE).task_token
        ids += [f"{id}-{number}" for number in range(each)]
        common = {"activity_type": {"name": "A"}, "task_queue": QUEUE, "start_to_close_timeout": {"seconds": HOUR}}
        commands = [
            {"command_type": "COMMAND_TYPE_SCHEDULE_ACTIVITY_TASK", "schedule_activity_task_command_attributes": it}
            for it in ({"activity_id": activity, **common} for activity in ids[-each:])
        ]
        client("RespondWorkflowTaskCompleted", task_token=token, commands=commands)
    return ids


def test_after_a_guarded_take_over_no_activity_runs_on_both_sides(sites):
    east, west = sites.east, sites.west
    [old], [new] = east.nodes, west.nodes
    east.run("guard", "10s")
    ids = schedule_activities(old.client(), 20, 5)
    sites.catch_up()
    sites.cut()
    west.promote()

    # The old site has no idea. It must have stopped by the time at which the command changes the row.
    has_changed = "SELECT active = 'west' FROM steadfast.site"
    with subprocess.Popen(west.command("take-over"), stdout=subprocess.PIPE, text=True) as command:
        while command.poll() is None:
            is_late = west.sql(has_changed) == "t"
            try:
                Client(old.address)("SignalWorkflowExecution", workflow_execution={"workflow_id": "0"}, signal_name="s")
                assert not is_late
            except grpc.RpcError as error:
                assert error.code() == grpc.StatusCode.UNAVAILABLE
            time.sleep(0.5)
        assert command.returncode == 0 and "until the guard has stopped east" in command.stdout.read()

    def assert_that_the_old_site_refuses(words):
        old.await_reason(words)
        with refused("UNAVAILABLE", contains=words):
            Client(old.address)("PollActivityTaskQueue", task_queue=QUEUE)

    assert_that_the_old_site_refuses("guard")
    client = new.client()
    tasks = [client("PollActivityTaskQueue", task_queue=QUEUE) for _ in ids]
    assert sorted((task.activity_id, task.attempt) for task in tasks) == sorted((id, 1) for id in ids)

    sites.join()
    assert_that_the_old_site_refuses("west")
    assert old.child.poll() is None


def test_a_node_whose_guard_has_run_out_goes_on_by_itself(sites):
    [node] = sites.east.nodes
    sites.east.run("guard", "10s")
    sites.cut()
    node.await_reason("guard")
    assert sites.east.run("guard", "off", check=False, timeout="1s").returncode == 1
    sites.join()
    node.await_readiness()
    assert "The guard is off" in sites.east.run("guard", "off").stdout


async def test_a_worker_forgets_what_was_lost_and_the_old_site_waits_when_it_returns(sites):
    east, west = sites.east, sites.west
    balancer = Relay(east.nodes[0].port, west.nodes[0].port)
    client = await SdkClient.connect(f"127.0.0.1:{balancer.port}")
    async with worker(client):
        # The worker is one task ahead of the standby, or several.
        baskets = [await start(client, id) for id in "ab"]
        await asyncio.to_thread(sites.catch_up)
        sites.cut()
        await add(baskets[0], "lost")
        await add(baskets[1], "lost 1", "lost 2", "lost 3")

        def take_over():
            east.kill()
            west.promote()
            assert "--other-site-is-stopped" in west.run("take-over", check=False).stderr
            west.run("take-over", "west", "--other-site-is-stopped", site=None, other_site=None)
            west.await_work()

        await asyncio.to_thread(take_over)
        assert await asyncio.gather(*map(finish, baskets)) == [["kept", "new", "last"]] * 2

    sites.join()
    east.postgres.start()
    east.nodes[0].start()
    east.await_waiting("west")
    assert "Both databases accept writes" in west.run("status", check=False).stdout
    east.follow()
    eventually(lambda: west.run("status", check=False).returncode == 0)
    east.await_waiting('the site "west" is active')
