"""The usual patterns of workflows that talk to each other. Each has a coordinator that often continues as new."""

import asyncio
from collections import Counter
from contextlib import asynccontextmanager

import pytest
import sdk
from checkpoints import WORK
from client import until
from stage import together
from temporalio import activity, workflow

USERS = [f"user-{number}" for number in range(24)]
# The users that are under way at a time. They keep a signal on its way whenever the coordinator continues as new.
CONCURRENCY = 8
STEPS_PER_RUN = 4


class Resource:
    """What a pattern guards. It counts who has used it, and how many did so at the same time."""

    def __init__(self):
        self.uses = Counter()
        self.peak = 0
        self._inside = 0

    @activity.defn
    async def use(self, users: list[str]):
        self._inside += 1
        self.peak = max(self.peak, self._inside)
        await asyncio.sleep(WORK)
        self._inside -= 1
        self.uses.update(users)

    def check(self, limit):
        assert self.uses == Counter(USERS)
        assert self.peak <= limit


def use(*users):
    return workflow.execute_activity(Resource.use, list(users), start_to_close_timeout=sdk.HOUR)


def signal(workflow_id, name, *args):
    return workflow.get_external_workflow_handle(workflow_id).signal(name, args=args)


async def checkpoint():
    """Keeps the last task of a run open for a moment, as a busy worker does."""
    await workflow.execute_local_activity("checkpoint", start_to_close_timeout=sdk.HOUR)


@workflow.defn
class Semaphore:
    @workflow.init
    def __init__(self, permits: int, waiting: list[str]):
        self.permits, self.waiting = permits, waiting

    @workflow.run
    async def run(self, permits: int, waiting: list[str]):
        for _ in range(STEPS_PER_RUN):
            await workflow.wait_condition(lambda: self.permits and self.waiting)
            self.permits -= 1
            await signal(self.waiting.pop(0), "grant")
        await checkpoint()
        workflow.continue_as_new(args=[self.permits, self.waiting])

    @workflow.signal
    def acquire(self, workflow_id: str):
        self.waiting.append(workflow_id)

    @workflow.signal
    def release(self):
        self.permits += 1

    @workflow.query
    def free_permits(self) -> int:
        return self.permits


@workflow.defn
class Holder:
    grants = 0

    @workflow.run
    async def run(self, semaphore: str, user: str) -> int:
        await signal(semaphore, "acquire", workflow.info().workflow_id)
        await workflow.wait_condition(lambda: self.grants)
        await use(user)
        await signal(semaphore, "release")
        return self.grants

    @workflow.signal
    def grant(self):
        self.grants += 1


@workflow.defn
class Batcher:
    @workflow.init
    def __init__(self, items: list[str]):
        self.items = items

    @workflow.run
    async def run(self, items: list[str]):
        await workflow.wait_condition(lambda: self.items)
        batch, self.items = self.items, []
        await use(*batch)
        await checkpoint()
        workflow.continue_as_new(self.items)

    @workflow.signal
    def add(self, item: str):
        self.items.append(item)


@workflow.defn
class Producer:
    @workflow.run
    async def run(self, batcher: str, item: str):
        await signal(batcher, "add", item)


@workflow.defn
class Account:
    """An entity whose update handlers take turns under a lock. It continues as new only when all of them have finished."""

    def __init__(self):
        self.lock = asyncio.Lock()
        self.steps = 0

    @workflow.run
    async def run(self):
        await workflow.wait_condition(lambda: self.steps >= STEPS_PER_RUN and workflow.all_handlers_finished())
        workflow.continue_as_new()

    @workflow.update
    async def book(self, user: str):
        async with self.lock:
            await use(user)
        self.steps += 1


@workflow.defn
class SlidingWindow:
    """Keeps a few children under way. They outlive the run that has started them, and report by a signal."""

    @workflow.init
    def __init__(self, waiting: list[str], active: list[str]):
        self.active = active

    @workflow.run
    async def run(self, waiting: list[str], active: list[str]):
        for user in waiting[:STEPS_PER_RUN]:
            await workflow.wait_condition(lambda: len(self.active) < CONCURRENCY)
            self.active.append(user)
            child_id = f"{workflow.info().workflow_id}-{user}"
            await workflow.start_child_workflow(Record.run, user, id=child_id, parent_close_policy=workflow.ParentClosePolicy.ABANDON)
        if waiting:
            await checkpoint()
            workflow.continue_as_new(args=[waiting[STEPS_PER_RUN:], self.active])
        await workflow.wait_condition(lambda: not self.active)

    @workflow.signal
    def report(self, user: str):
        self.active.remove(user)


@workflow.defn
class Record:
    @workflow.run
    async def run(self, user: str):
        await use(user)
        await signal(workflow.info().parent.workflow_id, "report", user)


@asynccontextmanager
async def guarded(stage):
    resource = Resource()
    workflows = [Semaphore, Holder, Batcher, Producer, Account, SlidingWindow, Record]
    async with stage.steady_worker(*workflows, activities=[resource.use, stage.checkpoints.checkpoint]):
        yield resource


async def for_all_users(act):
    slots = asyncio.Semaphore(CONCURRENCY)

    async def in_a_slot(user):
        async with slots:
            return await act(user)

    return await together(*map(in_a_slot, USERS))


@pytest.mark.parametrize("permits", [1, 3], ids=["mutex", "semaphore"])
async def test_a_lock_serves_all_and_gets_its_permits_back(stage, permits):
    async with guarded(stage) as resource:
        semaphore = await stage.steady.start(Semaphore.run, permits, [])
        grants = await for_all_users(lambda user: stage.steady.run(Holder.run, semaphore.id, user))
        assert grants == [1] * len(USERS)
        resource.check(limit=permits)
        assert await semaphore.query(Semaphore.free_permits) == permits


async def test_a_batcher_has_each_item_in_one_batch(stage):
    async with guarded(stage) as resource:
        batcher = await stage.steady.start(Batcher.run, [])
        await for_all_users(lambda user: stage.steady.run(Producer.run, batcher.id, user))
        await until(lambda: resource.uses.total() >= len(USERS))
        resource.check(limit=1)


async def test_an_entity_finishes_each_update_that_it_has_accepted(stage):
    async with guarded(stage) as resource:
        account = stage.client.get_workflow_handle((await stage.steady.start(Account.run)).id)
        await for_all_users(lambda user: account.execute_update(Account.book, user))
        resource.check(limit=1)


async def test_a_sliding_window_finishes(stage):
    async with guarded(stage) as resource:
        await stage.steady.run(SlidingWindow.run, USERS, [])
        resource.check(limit=CONCURRENCY)
