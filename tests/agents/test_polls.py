"""What workflow code publishes with TypeScript's Workflow Streams, which gives its log only to an update."""

import asyncio

from readers import Reader
from temporalio.client import Client
from test_integrations import running
from test_library import Run


async def polls(run):
    events = (await run.handle.fetch_history()).events
    return sum(event.HasField("workflow_execution_update_completed_event_attributes") for event in events)


async def test_all_readers_share_the_polls_and_later_ones_need_no_worker(site):
    run = Run(site, await Client.connect(site.address))
    await run.start()
    with running(["node", "puppet.js", site.address, run.id]):
        # The worker first bundles its code, which can take longer than a query waits.
        async for event in run.handle.fetch_history_events(wait_new_event=True):
            if event.HasField("workflow_task_completed_event_attributes"):
                break
        await run.publish(1, "a")
        readers = [Reader(site, run.id, is_restless=number == 0) for number in range(10)]
        assert readers[0].until(lambda it: it.data).data == ["a"]
        assert await run.handle.query("__temporal_workflow_stream_offset") == 1 and await polls(run) == 0

        await run.handle.signal("say", args=[["B", "C"], 0])
        readers[0].until(lambda it: "C" in it.data)
        await run.publish(2, "d")
        # The library refuses the next poll's offset.
        await run.handle.signal("say", args=[["E"], 4])
        for reader in readers:
            assert reader.until(lambda it: "E" in it.data).data == list("aBCdE")
        assert await polls(run) == 3

        await run.handle.signal("end", ["F"])
        await run.handle.result()
        # A closed run takes no update.
        reader = await asyncio.to_thread(readers[1].to_end)
        assert reader.data == list("aBCdE") and "own code" in reader.notices[-1]
    site.restart()
    assert (await run.read()).data == list("aBCdE") and await polls(run) == 3
