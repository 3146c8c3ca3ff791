"""Every kind of message goes to one entity at the same time, against every way in which its runs end or stall."""

from contextlib import suppress

from client import IS_REFERENCE, until, value_of
from disturbances import ALL, against
from entity import Entity
from messages import KINDS, Callers, Sender
from stage import ends_cancelled
from temporalio.service import RPCError

STRIKES = 4
TAKEN_OF_EACH_KIND = 8
# A workflow's signal takes several round trips. More callers keep one under way at each moment.
CALLERS = [*KINDS, *[Callers.signal_from_workflow] * 3]


async def recorded(stage, entity):
    """The messages in the histories of all runs. A run is the last one, has had a checkpoint, or is the predecessor of another."""
    unread = {(await entity.describe()).run_id, *stage.checkpoints.run_ids[entity.id]}
    runs = {}
    while unread:
        run_id = unread.pop()
        runs[run_id] = (await stage.client.get_workflow_handle(entity.id, run_id=run_id).fetch_history()).events
        unread |= {runs[run_id][0].workflow_execution_started_event_attributes.continued_execution_run_id} - {"", *runs}
    events = [event for history in runs.values() for event in history]
    inputs = [event.workflow_execution_signaled_event_attributes.input for event in events]
    inputs += [event.workflow_execution_update_accepted_event_attributes.accepted_request.input.args for event in events]
    return [value_of(it.payloads[0]) for it in inputs if it.payloads]


async def finish(stage, entity):
    """Ends the entity, and returns what it has seen: by its state or, if its runs pass none on, by their histories."""
    if stage.disturbance.ending.keeps_state:
        seen = await entity.query(Entity.query)
        await entity.cancel()
        await ends_cancelled(entity)
        return seen
    with suppress(RPCError):
        await entity.terminate()
    assert (await entity.describe()).close_time
    return await recorded(stage, entity)


def without_repeated_updates(seen):
    """Temporal's server sometimes applies one update in two runs of a chain."""
    return [message for index, message in enumerate(seen) if not (message.startswith("update") and message in seen[:index])]


@against(ALL, in_ci=["continue_as_new", "retry", "cron", "continue_as_new-resets"])
async def test_messages(stage, disturbance):
    entity = await stage.start_entity(stage.steady.id())
    callers = Callers(stage, entity.id)

    async def disturb():
        for _ in range(STRIKES):
            await disturbance.strike(stage, entity.id)
        await until(lambda: callers.ledger.false_refusals() or all(callers.taken[kind] >= TAKEN_OF_EACH_KIND for kind in KINDS))

    async with stage.disturbed_worker(Entity), stage.steady_worker(Sender):
        await callers.during(disturb(), CALLERS)
        seen = await finish(stage, entity)
        callers.ledger.check(without_repeated_updates(seen) if IS_REFERENCE else seen)
