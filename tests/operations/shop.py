"""The workflows with which the tests of the runbooks bring their problems about."""

import asyncio
from collections import Counter
from datetime import timedelta

from client import until
from runbook import QUEUE
from temporalio import activity, workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError

MINUTE = timedelta(minutes=1)


class Bank:
    """Activities, and the service behind them."""

    def __init__(self):
        self.is_down = self.declines = self.hangs = False
        # How often each activity has succeeded, by its name and its workflow.
        self.done = Counter()
        self.activities = [self.reserve, self.charge, self.check_fraud]

    def succeed(self):
        info = activity.info()
        self.done[info.activity_type, info.workflow_id] += 1

    @activity.defn
    async def reserve(self):
        self.succeed()

    @activity.defn
    async def check_fraud(self):
        self.succeed()

    @activity.defn
    async def charge(self):
        if self.hangs:
            # Only this attempt. The server hears nothing more of it.
            self.hangs = False
            activity.raise_complete_async()
        if self.declines:
            raise ApplicationError("card declined", non_retryable=True)
        if self.is_down:
            # Five quick failures make it stuck. After these, only an operator can bring another attempt about in time.
            delay = timedelta(milliseconds=10) if activity.info().attempt <= 5 else 60 * MINUTE
            raise ApplicationError("the bank is down", next_retry_delay=delay)
        self.succeed()


async def step(name, backoff=2.0):
    policy = RetryPolicy(backoff_coefficient=backoff)
    await workflow.execute_activity(name, start_to_close_timeout=MINUTE, retry_policy=policy)


@workflow.defn
class Payment:
    @workflow.run
    async def run(self, backoff: float = 2.0):
        await step("reserve")
        await step("charge", backoff)


@workflow.defn
class Order:
    """Waits for a signal between its steps."""

    def __init__(self):
        self.approver = None

    @workflow.signal
    def approve(self, approver: str):
        self.approver = approver

    @workflow.run
    async def run(self):
        await step("reserve")
        return await self.finish()

    async def finish(self):
        await workflow.wait_condition(lambda: self.approver)
        await step("charge")
        return self.approver


async def start(client, type_, *ids, **options):
    starts = [client.start_workflow(type_, id=id_, task_queue=QUEUE, **options) for id_ in ids]
    return await asyncio.gather(*starts)


async def waiting(*orders):
    """Waits until the orders have made their first step, and wait for the signal."""
    for order in orders:

        async def waits(order=order):
            return (await order.describe()).history_length >= 10

        await until(waits)


async def results(*handles):
    return await asyncio.wait_for(asyncio.gather(*(handle.result() for handle in handles)), 30)
