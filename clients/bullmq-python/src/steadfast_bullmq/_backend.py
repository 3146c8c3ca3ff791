"""BullMQ's `Backend`. This part adds jobs and changes queues. It extends the parts in _worker.py and _getters.py."""

import asyncio
import json
import time
from typing import Any

from bullmq import Job

from . import _flows as flows
from ._convert import (
    Json,
    fields,
    new_job,
    priority_of,
    rules_of,
    storable,
    text,
    whole,
    whole_if_set,
)
from ._errors import RefusedError, as_bullmq, log
from ._getters import STATES, state_of
from ._stand_ins import QueueCommands
from ._worker import WorkerBackend

# `addBulk` sends so many jobs with one call. Larger calls would delay other callers.
BULK_COUNT = 100
# The server tells the ids of so many jobs of a flow in parts.
STAGED_IDS_MAX = 1000
# What Redis answers to the removal of a job that a worker has, and of a scheduler's next job.
NOT_REMOVED = {"locked": 0, "of-scheduler": -8}


def _raise_first_refusal(entries: list[flows.Entry]) -> None:
    if refusal := next((entry.refusal for entry in entries if entry.refusal), None):
        children = [entry for entry in entries if entry.refusal is refusal and entry.parent]
        raise as_bullmq(refusal, "addJob", parent=children[0].job.parentKey if children else None) from RefusedError(*refusal.args)


class SteadfastBackend(WorkerBackend):
    """What `queue.backend` is after `register`."""

    @property
    def conn(self) -> QueueCommands:
        """BullMQ makes it the `client` of a queue."""
        return QueueCommands(self)

    def forQueue(self, queue_name: str, prefix: str | None = None) -> "SteadfastBackend":
        return SteadfastBackend(self.caller, queue_name, self.options | {"prefix": prefix or self.prefix})

    async def addJob(self, job: Job) -> str:
        if job.parent:
            return (await self.addJobs([job]))[0]
        return str((await self.call("add", new_job(job)))["id"])

    async def addJobs(self, jobs: list[Job]) -> list[str]:
        entries = [flows.Entry(job, self.queue) for job in jobs]
        if any(entry.has_distant_parent for entry in entries):
            for first in range(0, len(entries), STAGED_IDS_MAX):
                await flows.add_in_parts(self.caller, entries[first : first + STAGED_IDS_MAX])
        else:
            await asyncio.gather(*(flows.add_many(self.caller, part) for part in flows.split(entries, BULK_COUNT)))
        _raise_first_refusal(entries)
        return [str(job.id) for job in jobs]

    async def addFlow(self, entries: list[Json]) -> list[Any]:
        """The id of each job. A flow whose parent is wrong has BullMQ's code instead, which `add` raises and `addBulk` ignores."""
        jobs = [flows.Entry(entry["job"], entry["job"].backend.queue, waitsForChildren=bool(entry.get("is_parent"))) for entry in entries]
        if jobs:
            await flows.add_flows(self.caller, jobs)
        for tree in flows.trees_of(jobs):
            root = tree[0]
            if root.refusal and root.refusal.code in flows.PARENT_CODES:
                log.warning("Steadfast has not added the flow %s of the queue %s: %s", root.job.name, root.queue, root.refusal)
            else:
                _raise_first_refusal(tree)
        for entry in jobs:
            if entry.refusal:
                vars(entry.job)["id"] = flows.PARENT_CODES.get(entry.refusal.code)
        return [entry.job.id for entry in jobs]

    async def addJobScheduler(
        self,
        job_scheduler_id: str,
        next_millis: int | None,
        template_data: str,
        template_opts: Json,
        scheduler_opts: Json,
        delayed_job_opts: Json,
        producer_id: str | None = None,
    ) -> tuple[str, int] | None:
        get = scheduler_opts.get
        args = fields(
            job=rules_of(template_opts) | {"name": text(get("name")), "data": json.loads(template_data)},
            everyMs=whole(get("every")) or None,
            pattern=get("pattern") or None,
            timeZone=get("tz") or None,
            offsetMs=whole_if_set(get("offset")),
            startAt=whole_if_set(get("startDate")),
            endAt=whole_if_set(get("endDate")),
            limit=whole_if_set(get("limit")),
            nextAt=whole(next_millis) if get("pattern") else None,
            nextOptions=storable(delayed_job_opts),
        )
        scheduled = await self._change("upsertScheduler", "addJobScheduler", job_scheduler_id, args)
        return (scheduled["id"], scheduled["delayMs"]) if "id" in scheduled else None

    async def updateJobSchedulerNextMillis(
        self, job_scheduler_id: str, next_millis: int | None, template_data: str, delayed_job_opts: Json, producer_id: str | None = None
    ) -> str | None:
        next_at = whole(next_millis) if delayed_job_opts["repeat"].get("pattern") else None
        args = fields(id=text(job_scheduler_id), jobId=producer_id, nextAt=next_at, options=storable(delayed_job_opts))
        return (await self.call("advanceScheduler", args)).get("id") if producer_id else None

    async def removeJobScheduler(self, job_scheduler_id: str) -> int:
        """0 means that it has existed."""
        return 1 - int((await self.call("removeScheduler", {"id": text(job_scheduler_id)}))["count"])

    async def promote(self, job_id: str) -> None:
        await self._change("promote", "promote", job_id, {}, "delayed")

    async def changePriority(self, job_id: str, priority: int = 0, lifo: bool = False) -> None:
        await self._change("changePriority", "changePriority", job_id, {"priority": priority_of(priority), "lifo": bool(lifo)})

    async def reprocessJob(self, job: Job, state: str, opts: Json | None = None) -> None:
        resets = {name: bool((opts or {}).get(name)) for name in ("resetAttemptsMade", "resetAttemptsStarted")}
        await self._change("retry", "reprocessJob", text(job.id), {"state": state, **resets}, state)

    async def updateData(self, job_id: str, data: Any) -> None:
        await self._change("changeData", "updateData", job_id, {"data": data})

    async def updateProgress(self, job_id: str, progress: Any) -> None:
        await self._change("progress", "updateProgress", job_id, {"progress": progress})

    async def addLog(self, job_id: str, log_row: str, keep_logs: int = 0) -> int:
        return int((await self._change("log", "addLog", job_id, {"line": text(log_row), "keep": whole(keep_logs)}))["count"])

    async def remove(self, job_id: str, remove_children: bool) -> int:
        try:
            outcome = await self.call("remove", {"id": text(job_id), "keepChildren": not remove_children, "inSteps": True})
            # The server removes a large flow in steps, and one with several tags, too.
            if "flow" in outcome and (refused := (await flows.end_of(self.caller, self.queue, outcome["flow"]))["refused"]):
                raise RefusedError(**refused[0]["refusal"])
        except RefusedError as refusal:
            if refusal.code not in NOT_REMOVED:
                raise
            return NOT_REMOVED[refusal.code]
        return 1

    async def _all(self, operation: str, args: Json) -> list[str]:
        """Follows the cursors to the end, and returns the ids of all pages."""
        return [job_id async for page in self.caller.pages(self.queue, operation, args) for job_id in page["ids"]]

    async def pause(self, paused: bool = True) -> int:
        await self.call("pause" if paused else "resume")
        return 0

    async def drain(self, delayed: bool = False) -> None:
        await self._all("drain", {"delayed": bool(delayed)})

    async def cleanJobsInSet(self, set: str, grace: int = 0, limit: int = 0) -> list[str]:
        # On Redis, only the name `wait` removes waiting jobs.
        if set == "waiting" or state_of(set) not in STATES:
            return []
        return await self._all("clean", {"state": state_of(set), "before": whole(time.time() * 1000 - grace), "limit": whole(limit)})

    # The next three return 0, which tells BullMQ that nothing is left.

    async def retryJobs(self, state: str | None, count: int | None, timestamp: int | None) -> int:
        await self._all("retryAll", fields(state=state or "failed", before=whole(timestamp) or None))
        return 0

    async def promoteJobs(self, count: int | None) -> int:
        await self._all("promoteAll", {})
        return 0

    async def obliterate(self, count: int, force: bool = False) -> int:
        try:
            await self._all("obliterate", {"force": bool(force)})
        except RefusedError as refusal:
            raise as_bullmq(refusal, "obliterate") from None
        return 0

    async def trimEvents(self, max_length: int) -> int:
        count = 0
        while True:
            page = await self.call("trimEvents", {"keep": whole(max_length)})
            count += int(page["count"])
            if "cursor" not in page:
                return count

    async def removeDeprecatedPriorityKey(self) -> int:
        """Only Redis can have that key."""
        return 0
