"""Adds many jobs: with one call if they fit, and otherwise in parts (docs/reference/job-protocol.md#large-flows)."""

import asyncio
import re
import uuid
from collections import defaultdict
from collections.abc import Iterable
from typing import Any

from bullmq import Job

from ._caller import Caller
from ._convert import Json, encode, new_job
from ._errors import RefusedError

# One call adds a flow up to this size. A larger one would delay other callers.
AT_ONCE_COUNT, AT_ONCE_BYTES, AT_ONCE_QUEUES = 1000, 1 << 20, 100
# A part takes no further job beyond this size.
PART_COUNT, PART_BYTES = 200, 256 << 10
PARTS_UNDER_WAY = 4
POLL_FIRST_S, POLL_MAX_S = 0.002, 0.1
# BullMQ's codes for the refusals that only concern one flow of several.
PARENT_CODES = {"parent-not-found": -5, "parent-taken": -7}

Key = tuple[str, str | None]


class Entry:
    """A job to add. Afterwards it has its id, or a refusal."""

    def __init__(self, job: Job, queue: str, **more: Any) -> None:
        new = new_job(job)
        self.job, self.queue, self.json = job, queue, encode(new | {"queue": queue, **more})
        self.key: Key = (queue, new.get("id"))
        self.parent: Key | None = (new["parent"]["queue"], new["parent"]["id"]) if "parent" in new else None
        self.refusal: RefusedError | None = None

    @property
    def has_distant_parent(self) -> bool:
        return self.parent is not None and _tag_of(self.parent[0]) != _tag_of(self.queue)


def _tag_of(queue: str) -> str:
    return tag[0] if (tag := re.search(r"\{[^}]*\}", queue)) else "{}"


def _jobs_json(entries: list[Entry]) -> bytes:
    return b'"jobs":[%s]' % b",".join(entry.json for entry in entries)


def split(entries: Iterable[Entry], count: int) -> list[list[Entry]]:
    parts: list[list[Entry]] = []
    size = 0
    for entry in entries:
        if not parts or len(parts[-1]) == count or size + len(entry.json) > PART_BYTES:
            parts.append([])
            size = 0
        parts[-1].append(entry)
        size += len(entry.json)
    return parts


def trees_of(entries: list[Entry]) -> list[list[Entry]]:
    """The jobs of each flow. A parent comes before its children."""
    trees: list[list[Entry]] = []
    tree_of: dict[Key | None, list[Entry]] = {}
    for entry in entries:
        if entry.parent not in tree_of:
            trees.append([])
        tree_of[entry.key] = tree_of.get(entry.parent, trees[-1])
        tree_of[entry.key].append(entry)
    return trees


async def add_many(caller: Caller, entries: list[Entry]) -> None:
    """Adds all of them with one commit, or none."""
    try:
        ids = (await caller.call(entries[0].queue, "addMany", b"{%s}" % _jobs_json(entries)))["ids"]
    except RefusedError as refusal:
        for entry in entries:
            entry.refusal = refusal
    else:
        for entry, job_id in zip(entries, ids, strict=True):
            entry.job.id, entry.refusal = job_id, None


async def add_flows(caller: Caller, entries: list[Entry]) -> None:
    queues = {key[0] for entry in entries for key in (entry.key, entry.parent) if key}
    is_small = len(entries) <= AT_ONCE_COUNT and sum(len(entry.json) for entry in entries) <= AT_ONCE_BYTES
    if not (is_small and len(queues) <= AT_ONCE_QUEUES and len(set(map(_tag_of, queues))) == 1):
        return await add_in_parts(caller, entries)
    await add_many(caller, entries)
    if (refusal := entries[0].refusal) and refusal.code in PARENT_CODES and len(trees := trees_of(entries)) > 1:
        for tree in trees:
            await add_many(caller, tree)
    return None


async def add_in_parts(caller: Caller, entries: list[Entry]) -> None:
    """Adds nothing if this process ends before the last call."""
    await _refuse_orphans(caller, entries)
    if not (wanted := [entry for entry in entries if not entry.refusal]):
        return
    flow, queue, parts = str(uuid.uuid4()), wanted[0].queue, _parts_of(wanted)
    stages = [b'{"id":%s,"part":%d,%s}' % (encode(flow), index, _jobs_json(part)) for index, part in enumerate(parts)]
    for first in range(0, len(stages), PARTS_UNDER_WAY):
        await asyncio.gather(*(caller.call(queue, "stageFlow", stage) for stage in stages[first : first + PARTS_UNDER_WAY]))
    await caller.call(queue, "addFlow", {"id": flow, "parts": len(parts)})
    state = await end_of(caller, queue, flow)
    staged, by_key = [entry for part in parts for entry in part], {(entry.queue, entry.key[1] or ""): entry for entry in wanted}
    for given in state["ids"]:
        staged[given["index"]].job.id = given["id"]
    for refused in state["refused"]:
        refusal, job = RefusedError(**refused["refusal"]), refused.get("job")
        if not job or (job["queue"], job["id"]) not in by_key:
            raise refusal
        by_key[job["queue"], job["id"]].refusal = refusal


def _parts_of(entries: list[Entry]) -> list[list[Entry]]:
    """Parts whose jobs have one tag. Parents still come before their children."""
    # How often the tag changes on the way from a root to each job.
    depths: dict[Key | None, int] = {}
    levels: dict[tuple[int, str], list[Entry]] = defaultdict(list)
    for entry in entries:
        depth = depths[entry.key] = depths[entry.parent] + entry.has_distant_parent if entry.parent in depths else 0
        levels[depth, _tag_of(entry.queue)].append(entry)
    return [part for level in sorted(levels, key=lambda level: level[0]) for part in split(levels[level], PART_COUNT)]


async def _refuse_orphans(caller: Caller, entries: list[Entry]) -> None:
    """The server only misses a parent outside of the flow when other parts are added already, and never one with another tag."""
    outside = list({entry.parent for entry in entries if entry.parent} - {entry.key for entry in entries})
    answers = await asyncio.gather(*(caller.call(queue, "get", {"ids": [job_id], "isBrief": True}) for queue, job_id in outside))
    missing = {key for key, answer in zip(outside, answers, strict=True) if not answer["jobs"]}
    for entry in entries:
        if entry.parent in missing:
            missing.add(entry.key)
            entry.refusal = RefusedError("parent-not-found", f"the parent {entry.job.parentKey} does not exist")


async def end_of(caller: Caller, queue: str, flow: str) -> Json:
    """Waits until the server has added or removed a flow."""
    pause = POLL_FIRST_S
    while True:
        await asyncio.sleep(pause)
        pause = min(pause * 1.5, POLL_MAX_S)
        try:
            state = await caller.call(queue, "flow", {"id": flow})
        except RefusedError as refusal:
            # The flow is durable already. A refusal would make the caller add it again.
            if refusal.code == "quota":
                continue
            raise
        if state["isDone"]:
            return state
        if not state["exists"]:
            raise RuntimeError(f"the flow {flow} has ended more than an hour ago, so its outcome is no longer known")
