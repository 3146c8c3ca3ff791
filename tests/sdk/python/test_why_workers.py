"""Why something is stuck: there is no worker for it, or its workers have other things to do."""

import asyncio
import os
import resource

import grpc
import namespaces
import pytest
import stuck
from client import Client as RawClient
from client import PATIENCE, payloads
from own_server import Server
from temporalio import workflow
from temporalio.api.taskqueue.v1 import RateLimit
from temporalio.api.workflowservice.v1 import UpdateTaskQueueConfigRequest
from temporalio.common import VersioningBehavior, WorkerDeploymentVersion
from temporalio.worker import WorkerDeploymentConfig
from why import situation, until

pytestmark = [pytest.mark.asyncio, pytest.mark.ours]


async def test_there_was_never_a_worker():
    s = await situation()
    path = await s.begin("Order", "fine", {})
    await until(path, "STUCK", "NEVER_A_WORKER", s.queue, "Start a worker")


async def test_the_name_of_the_queue_is_mistyped():
    s = await situation()
    async with s.worker():
        path = await s.begin("Order", "fine", {}, task_queue=s.queue.replace("sdk", "skd"))
        await until(path, "STUCK", "NEVER_A_WORKER", f"Did you mean {s.queue}, which has 1 worker?")


async def test_the_workers_are_in_another_namespace():
    here = await situation()
    await asyncio.to_thread(namespaces.prepare, RawClient())
    elsewhere = await situation(namespace=namespaces.NAMESPACE)
    async with elsewhere.worker(queue=here.queue):
        path = await here.begin("Order", "fine", {})
        await until(path, "STUCK", "NEVER_A_WORKER", f"1 worker polls it in {namespaces.NAMESPACE}")


async def test_the_worker_has_shut_down():
    s = await situation()
    async with s.worker(identity="invoices-1"):
        path = await s.begin("Decision")
        await until(path, "WAITING", "WAITS_FOR_SIGNAL", "signal decide")
    order = await s.begin("Order", "fine", {})
    await until(order, "STUCK", "NO_WORKER", "invoices-1, shut down")
    # Nothing is wrong with this one, but a signal would not help now.
    await until(path, "WAITING", "WAITS_FOR_SIGNAL", f"No worker polls {s.queue}")


async def test_the_worker_was_killed():
    s = await situation()
    async with s.process() as worker:
        await (await s.start("Order", "fine", {})).result()
        worker.kill()
        # The last poll of the worker may still get the task, which then must time out.
        path = await s.begin("Order", "fine", {}, task_timeout=stuck.timedelta(seconds=1))
        await until(path, "STUCK", "NO_WORKER", f"{s.queue}-worker, was killed, or lost")


async def test_the_worker_was_killed_while_its_activity_ran():
    s = await situation()
    async with s.process() as worker:
        path = await s.begin("Order", "hang", {"start_to_close": 3600})
        await until(path, "RUNNING", "ACTIVITY_RUNS", "reserveStock has been running since")
        worker.kill()
        await until(
            path,
            "STUCK",
            "ACTIVITY_WORKER_GONE",
            f"was given to {s.queue}-worker",
            "No other worker",
        )


async def test_the_worker_was_killed_while_others_live():
    s = await situation()
    async with s.process("activities") as worker, s.worker(*stuck.WORKFLOWS):
        path = await s.begin("Order", "hang", {"start_to_close": 3600})
        await until(path, "RUNNING", "ACTIVITY_RUNS", "reserveStock has been running since")
        async with s.worker(activities=stuck.ACTIVITIES, identity="other"):
            worker.kill()
            await until(path, "STUCK", "ACTIVITY_WORKER_GONE", "1 other worker could take it")


async def test_the_workers_run_only_workflows():
    s = await situation()
    async with s.worker(*stuck.WORKFLOWS):
        path = await s.begin("Order", "fine", {})
        await until(
            path, "STUCK", "NEVER_A_WORKER", "No worker runs activities of", "for workflows only"
        )


async def test_the_workers_run_only_activities():
    s = await situation()
    async with s.worker(activities=stuck.ACTIVITIES):
        path = await s.begin("Order", "fine", {})
        await until(
            path, "STUCK", "NEVER_A_WORKER", "No worker runs workflows of", "for activities only"
        )


async def test_the_activity_has_a_queue_without_workers():
    s = await situation()
    async with s.worker():
        path = await s.begin("Order", "fine", {"queue": "gpu-" + s.queue})
        await until(path, "STUCK", "NEVER_A_WORKER", f"No worker polls gpu-{s.queue}")


async def test_the_worker_is_busy_with_activities():
    s = await situation()
    async with (
        s.worker(*stuck.WORKFLOWS),
        s.worker(activities=stuck.ACTIVITIES, max_concurrent_activities=1),
    ):
        path = await s.begin("Order", "hang", {})
        await until(path, "RUNNING", "ACTIVITY_RUNS", "reserveStock has been running since")
        for _ in range(3):
            last = await s.begin("Order", "fine", {})
        await until(last, "WAITING", "BACKLOG", "all may be busy")


async def test_a_rate_limit():
    s = await situation()
    # Eager activities would bypass the queue.
    async with s.worker(disable_eager_activity_execution=True):
        change = UpdateTaskQueueConfigRequest.RateLimitUpdate(
            rate_limit=RateLimit(requests_per_second=0.01), reason="mail quota"
        )
        await s.client.workflow_service.update_task_queue_config(
            UpdateTaskQueueConfigRequest(
                namespace="default",
                task_queue=s.queue,
                task_queue_type="TASK_QUEUE_TYPE_ACTIVITY",
                update_queue_rate_limit=change,
            )
        )
        for _ in range(3):
            path = await s.begin("Order", "fine", {})
        await until(path, "WAITING", "RATE_LIMIT", "the rate limit of " + s.queue)


async def wait_for(look, is_right):
    async with asyncio.timeout(PATIENCE):
        while True:
            found = await look()
            if is_right(found):
                return found
            await asyncio.sleep(0.1)


@workflow.defn(name="Pinned", versioning_behavior=VersioningBehavior.PINNED)
class Pinned:
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: False)

    @workflow.signal
    def go(self):
        pass


def of_build(s, build):
    version = WorkerDeploymentVersion(deployment_name="d-" + s.queue, build_id=build)
    return {
        "deployment_config": WorkerDeploymentConfig(version=version, use_worker_versioning=True)
    }


async def make_current(s, build):
    raw = RawClient()

    async def known():
        try:
            return await asyncio.to_thread(
                raw,
                "SetWorkerDeploymentCurrentVersion",
                deployment_name="d-" + s.queue,
                build_id=build,
                identity="test",
            )
        except Exception:  # The workers have not polled yet.
            return None

    await wait_for(known, lambda answer: answer is not None)


async def test_the_build_of_a_pinned_workflow_is_gone():
    s = await situation()
    async with s.worker(Pinned, **of_build(s, "2026.03.02-1")):
        await make_current(s, "2026.03.02-1")
        handle = await s.start(Pinned.run)
        path = "workflows/" + handle.id
        await until(path, "WAITING", "WAITS_FOR_SIGNAL", "signal go")
    async with s.worker(Pinned, **of_build(s, "2026.03.17-1")):
        await make_current(s, "2026.03.17-1")
        await handle.signal(Pinned.go)
        await until(
            path, "STUCK", "NO_WORKER_OF_BUILD", "2026.03.02-1", "pinned", "with build 2026.03.17-1"
        )


async def test_the_current_version_has_no_workers():
    s = await situation()
    async with s.worker(Pinned, **of_build(s, "new")):
        await make_current(s, "new")
    path = await s.begin("Pinned")
    await until(path, "STUCK", "NO_WORKER", s.queue)
    # An unversioned worker does not get the tasks of a queue with a current version.
    async with s.worker(Pinned):
        await until(path, "STUCK", "NO_WORKER_OF_BUILD", "without a version")


@pytest.mark.own_server
@pytest.mark.needs("linux")
async def test_the_disk_of_the_server_is_full(tmp_path):
    options = ["--db-filename", str(tmp_path / "steadfast.db")]
    # After 2 MiB, in blocks of 512 bytes, writes fail as on a full disk.
    server = Server(*options, ulimit="-f 4096")
    try:
        s = await situation(server.address)
        path = await s.begin("Order", "fine", {})
        # First large signals, then small ones, until there is no room for anything.
        for size in (100_000, 1000, 10):
            if size == 10:
                # A refused signal does not prove that the server's smaller probe has no room.
                resource.prlimit(server.child.pid, resource.RLIMIT_FSIZE, (1, 1))
            with pytest.raises(grpc.RpcError):
                while True:
                    RawClient(server.address)(
                        "SignalWorkflowExecution",
                        workflow_execution={"workflow_id": path.split("/")[1]},
                        signal_name="x" * 10,
                        input=payloads(os.urandom(size // 2).hex()),
                    )
        await until(path, "STUCK", "SERVER_REFUSES_WRITES", "safe", address=server.http_address)
    finally:
        server.kill()


@pytest.mark.own_server
async def test_the_server_has_just_restarted(tmp_path):
    options = ["--db-filename", str(tmp_path / "steadfast.db")]
    server = Server(*options)
    try:
        s = await situation(server.address)
        at = {"address": server.http_address}
        async with s.process(address=server.address):
            path = await s.begin("Order", "hang", {})
            await until(path, "RUNNING", "ACTIVITY_RUNS", **at)
            waiting = await s.begin("Order", "fine", {}, task_queue="other-" + s.queue)
            await until(waiting, "STUCK", "NEVER_A_WORKER", **at)
            server.kill()
            server = Server(*options, after=server)
            # The server cannot know yet who will come back.
            never = ["ACTIVITY_WORKER_GONE", "NEVER_A_WORKER"]
            await until(waiting, "WAITING", "NO_WORKER", "has just restarted", never=never, **at)
            await until(path, "RUNNING", "ACTIVITY_RUNS", "is connected", never=never, **at)
    finally:
        server.kill()
