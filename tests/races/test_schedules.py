"""A schedule goes on under each overlap policy, and keeps that policy, although each action is a chain of runs."""

import asyncio
from contextlib import suppress
from functools import partial
from itertools import pairwise

import pytest
import sdk
from client import until
from disturbances import BY_NAME, NO_STALL, RESETS, reset
from entity import Ending
from temporalio import activity, workflow
from temporalio.client import (
    Schedule,
    ScheduleActionStartWorkflow,
    ScheduleIntervalSpec,
    ScheduleOverlapPolicy,
    SchedulePolicy,
    ScheduleSpec,
)
from temporalio.exceptions import ApplicationError

ACTIONS = 3
INTERVAL = sdk.SECOND
Overlap = ScheduleOverlapPolicy


@workflow.defn
class Action:
    """Its first run outlasts the interval, and drops a cancellation, as a run does whose activity finishes all the same."""

    @workflow.run
    async def run(self, name: str, overlap: Overlap):
        disturbance, info = BY_NAME[name], workflow.info()
        if info.run_id == info.first_execution_run_id:
            with suppress(asyncio.CancelledError):
                await workflow.sleep(sdk.HOUR if overlap is Overlap.CANCEL_OTHER else INTERVAL)
            if disturbance.stall is not NO_STALL:
                await workflow.execute_activity("strike", start_to_close_timeout=sdk.HOUR)
            match disturbance.ending:
                case Ending.CONTINUE_AS_NEW:
                    workflow.continue_as_new(args=[name, overlap])
                case Ending.RETRY:
                    raise ApplicationError("the run ends")
            await workflow.sleep(sdk.HOUR)
        if overlap in (Overlap.CANCEL_OTHER, Overlap.TERMINATE_OTHER):
            # Only the schedule ends the action, so a lost request stops the schedule.
            await workflow.sleep(sdk.HOUR)
        elif disturbance.ending is not Ending.RUN_TIMEOUT:
            await workflow.sleep(INTERVAL)


def striker(stage):
    """The action's own activity causes the stall, so the stall always meets an open run."""
    stall = stage.disturbance.stall

    @activity.defn
    async def strike():
        # A reset to the first task drops the schedule's cancellation.
        await (partial(reset, task=0) if stall is RESETS else stall.strike)(stage, activity.info().workflow_id)

    return strike


async def first_actions(stage, overlap):
    """Runs a schedule until it has started one action more than the test judges."""
    disturbance = stage.disturbance
    action = ScheduleActionStartWorkflow(Action.run, args=[str(disturbance), overlap], id=stage.steady.id(), task_queue=stage.steady.queue, **disturbance.start_options)
    spec = ScheduleSpec(intervals=[ScheduleIntervalSpec(every=INTERVAL)])
    schedule = await stage.client.create_schedule(stage.steady.id(), Schedule(action=action, spec=spec, policy=SchedulePolicy(overlap=overlap)))

    async def started():
        actions = (await schedule.describe()).info.recent_actions
        return len(actions) > ACTIONS and [it.action for it in actions[: ACTIONS + 1]]

    try:
        return await until(started)
    finally:
        await schedule.delete()


async def close_time(stage, action):
    async def of_the_current_run():
        return (await stage.describe(action.workflow_id)).close_time.ToNanoseconds()

    return await until(of_the_current_run)


def cases():
    for name in ["continue_as_new", "retry", "run_timeout", "one_run-resets", "continue_as_new-pauses"]:
        for overlap in Overlap:
            # A reset that comes after the schedule's termination opens the action again.
            if (BY_NAME[name].stall, overlap) != (RESETS, Overlap.TERMINATE_OTHER):
                is_in_ci = overlap is Overlap.CANCEL_OTHER and name in ("continue_as_new", "retry", "one_run-resets")
                yield pytest.param(BY_NAME[name], overlap, id=f"{name}-{overlap.name}", marks=[] if is_in_ci else [pytest.mark.nightly])


@pytest.mark.parametrize(("disturbance", "overlap"), list(cases()))
async def test_a_schedule_goes_on_and_keeps_its_policy(stage, disturbance, overlap):
    async with stage.steady_worker(Action, activities=[striker(stage)]):
        actions = await first_actions(stage, overlap)
        assert len({action.workflow_id for action in actions}) == len(actions)
        for earlier, later in pairwise(actions):
            closed = await close_time(stage, earlier)
            first_run = await stage.describe(later.workflow_id, later.first_execution_run_id)
            assert overlap is Overlap.ALLOW_ALL or closed <= first_run.start_time.ToNanoseconds(), f"{earlier} overlaps {later}"
