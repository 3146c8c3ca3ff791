"""Orders of events that a load meets too seldom. Each test brings one about, and then checks the same invariants."""

import pytest
from checkpoints import fail
from disturbances import PAUSES, Disturbance, pause
from entity import MESSAGES_PER_CHECKPOINT, Ending, Entity
from messages import Callers, Sender
from sdk import SECOND
from windows import Window


async def send(callers, *kinds):
    """Sends one message of each kind. Nothing in these tests is a reason to refuse one, not even for a while."""
    for kind in kinds:
        await callers.send(kind)
        assert callers.ledger.refusals == []


@pytest.mark.parametrize("disturbance", [Disturbance(Ending.CONTINUE_AS_NEW)], ids=str)
async def test_signals_are_taken_after_a_refused_close_and_a_failed_task(stage, disturbance):
    entity = await stage.start_entity(stage.steady.id())
    callers, next_task = Callers(stage, entity.id), stage.checkpoints.next
    async with (
        stage.disturbed_worker(Entity),
        stage.steady_worker(Sender),
        next_task(entity.id) as refused,
        next_task(entity.id) as failing,
        next_task(entity.id) as following,
    ):
        await send(callers, *[Callers.signal] * MESSAGES_PER_CHECKPOINT)
        await refused.reached()
        await send(callers, Callers.signal)
        refused.release()
        await failing.reached()
        failing.release(then=fail)
        await following.reached()
        await send(callers, Callers.signal, Callers.signal_with_start, Callers.signal_from_workflow)
        following.release()
        callers.ledger.check(await entity.query(Entity.query))


async def test_signals_are_seen_after_an_update_was_rejected_before_the_first_task(stage, short):
    async with stage.disturbed_worker(Entity):
        with Window(2 * short):
            entity = await stage.start_entity(stage.steady.id(), start_delay=2 * short * SECOND)
            callers = Callers(stage, entity.id)
            await send(callers, Callers.rejected_update)
        await send(callers, *[Callers.signal] * 4)
        callers.ledger.check(await entity.query(Entity.query))


@pytest.mark.parametrize("disturbance", [Disturbance(stall=PAUSES)], ids=str)
async def test_a_workflow_goes_on_after_a_pause_while_its_task_waited(stage, disturbance):
    entity = await stage.start_entity(stage.steady.id())
    callers = Callers(stage, entity.id)
    async with stage.disturbed_worker(Entity):
        await send(callers, Callers.query)
    await send(callers, Callers.signal)
    await pause(stage, entity.id)
    async with stage.disturbed_worker(Entity):
        await send(callers, Callers.update)
        callers.ledger.check(await entity.query(Entity.query))
