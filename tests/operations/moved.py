"""What the tests of moves and backups share: the commands, and a deployment that has some of everything."""

import os
import subprocess
from contextlib import contextmanager

import commands
from client import HOUR, PATIENCE, eventually, payload, payloads, seconds
from http_api import request
from own_server import Server, binary, free_port
from scene import Scene


def steadfast(*arguments, fails=False, **process):
    """Runs a command, and returns what it prints for people."""
    done = subprocess.run([binary(), *map(str, arguments)], capture_output=True, env={}, **process)
    printed = (done.stderr if fails else done.stdout + done.stderr).decode()
    assert done.returncode == int(fails), done
    return printed or done.stdout.decode()


def refused_start(*place):
    """Why a server does not start."""
    ports = ["--port", free_port(), "--http-port", free_port(), "--headless"]
    return steadfast("start", *place, *ports, fails=True, timeout=PATIENCE)


@contextmanager
def serving(*place, killed=False):
    server = Server("--headless", *map(str, place))
    try:
        yield server
        if not killed:
            server.child.terminate()
            code = server.child.wait()
            # On a busy machine, the server may need longer than it allows itself for a stop.
            assert code == 0 or "has not stopped in time" in server.log()
    finally:
        server.kill()


class Deployment:
    """Executions of several kinds in the namespace `shop`. Only raw calls work on them, so nothing changes by itself."""

    def __init__(self, server):
        self.scene = scene = Scene(server.client)
        call = self.use(server)
        call("RegisterNamespace", workflow_execution_retention_period=seconds(86400))
        types = {"Customer": "INDEXED_VALUE_TYPE_KEYWORD", "Total": "INDEXED_VALUE_TYPE_INT"}
        call("AddSearchAttributes", search_attributes=types)
        attributes = {"indexed_fields": {"Customer": payload("Ann"), "Total": payload(7)}}
        queue = {"name": scene.queue}

        scene.start(workflow_id="closed \0 é", search_attributes=attributes)
        self.answer(commands.complete("done"))
        scene.start(workflow_id="open", search_attributes=attributes)
        self.answer(commands.activity(queue=scene.queue), commands.timer(after=3600), commands.upsert(Total=payload(8)))
        # So many records get a snapshot, and so many bytes need several blocks of an export.
        execution = {"workflow_id": "open"}
        for number in range(80):
            scene.signal("note", number, os.urandom(15_000).hex(), workflow_execution=execution)
        action = {"workflow_id": "nightly", "workflow_type": {"name": "T"}, "task_queue": queue}
        schedule = {"action": {"start_workflow": action}, "state": {"paused": True}}
        call("CreateSchedule", schedule_id="nightly", schedule=schedule, request_id="r", search_attributes=attributes)
        call(
            "StartActivityExecution",
            activity_id="job",
            activity_type={"name": "A"},
            task_queue={"name": "jobs"},
            start_to_close_timeout=seconds(HOUR),
            request_id="r",
            search_attributes=attributes,
        )

    def use(self, server):
        self.server = server
        self.scene.client = self.scene.call = server.client
        server.client.namespace = "shop"
        return server.client

    def answer(self, *answers):
        task = self.scene.poll()
        self.scene.call("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=answers)

    def shown(self, server):
        """What the API shows of it."""
        call = self.use(server)
        queries = ["", "Customer = 'Ann'", "Total > 7", "ExecutionStatus = 'Completed'"]
        lists = [call("ListWorkflowExecutions", query=query).executions for query in queries]
        schedules = call("ListSchedules", query="Customer = 'Ann'").schedules
        jobs = call("ListActivityExecutions", query="Total = 7").executions
        assert [len(found) for found in (*lists, schedules, jobs)] == [2, 2, 1, 1, 1, 1]
        audit = request("GET", "/api/v1/namespaces/shop/audit", address=server.http_address)
        return {
            "lists": [list(found) for found in (*lists, schedules, jobs)],
            "count": call("CountWorkflowExecutions").count,
            "histories": [self.scene.events(workflow_id=id_) for id_ in ("open", "closed \0 é")],
            "namespace": call("DescribeNamespace").namespace_info,
            "cluster": call("GetClusterInfo").cluster_id,
            "audit": audit.json["entries"],
        }

    def finish(self, server):
        """Checks that workers get all that was pending, and that it ends."""
        call, scene = self.use(server), self.scene
        for queue in (scene.queue, "jobs"):

            def poll():
                task = call("PollActivityTaskQueue", task_queue={"name": queue})
                return task if task.task_token else None

            token = eventually(poll).task_token
            call("RespondActivityTaskCompleted", task_token=token, result=payloads("ok"))
        self.answer(commands.complete())
        assert scene.status(workflow_id="open") == "COMPLETED"
        assert call("PollActivityExecution", activity_id="job").outcome.HasField("result")
        task_ids = [event.task_id for event in scene.events(workflow_id="open") if event.task_id]
        assert task_ids == sorted(set(task_ids))
        call("PatchSchedule", schedule_id="nightly", patch={"trigger_immediately": {}})
        assert scene.poll().workflow_execution.workflow_id.startswith("nightly-")
