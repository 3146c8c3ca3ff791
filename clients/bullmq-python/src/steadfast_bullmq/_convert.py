"""BullMQ's values and those of the job protocol, in both directions. They must agree with clients/bullmq/src/convert.js."""

import json
import math
from typing import Any

from bullmq import Job

Json = dict[str, Any]

PREFIX = "bull"
COUNT_MAX = 2**32 - 1
# JavaScript reads no larger number exactly.
NUMBER_MAX = 2**53 - 1
ON_FAILURE = {"fpof": "fail", "cpof": "continue", "idof": "ignore", "rdof": "forget"}


def encode(value: Any) -> bytes:
    """It refuses what BullMQ refuses. Half of a surrogate pair becomes the escape that JSON has for it."""
    return json.dumps(value, separators=(",", ":"), allow_nan=False, ensure_ascii=False).encode(errors="backslashreplace")


def _dumps(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def fields(**values: Any) -> Json:
    return {name: value for name, value in values.items() if value is not None}


def text(value: Any) -> str:
    """Half of a surrogate pair is no Unicode."""
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    # `str` would give the name of a member of a `(str, Enum)`, and Redis gets its value.
    return (value if isinstance(value, str) else str(value)).encode("utf-16", "surrogatepass").decode("utf-16", "replace")


def whole(value: Any, most: int = NUMBER_MAX) -> int:
    """BullMQ takes any number, the protocol only whole ones."""
    return round(min(max(float(value or 0), 0), most))


def whole_if_set(value: Any, most: int = NUMBER_MAX) -> int | None:
    return None if value is None else whole(value, most)


def queue_of(qualified: str) -> str:
    """The server's name of the queue `prefix:name`."""
    prefix, _, name = text(qualified).rpartition(":")
    return name if prefix == PREFIX else text(qualified)


def _qualify(queue: str) -> str:
    return queue if ":" in queue else f"{PREFIX}:{queue}"


def key_of(job: Json) -> str:
    return f"{_qualify(job['queue'])}:{job['id']}"


def keep_of(remove: Any) -> Json | None:
    """From `removeOnComplete` or `removeOnFail`."""
    if remove is None:
        return None
    if not isinstance(remove, dict):
        remove = {"count": 0 if remove is True else -1 if remove is False else remove}
    count, age = remove.get("count"), remove.get("age")
    return fields(
        count=whole(count) if count is not None and float(count) >= 0 else None,
        ageMs=None if age is None else whole(float(age) * 1000),
        limit=whole_if_set(remove.get("limit"), COUNT_MAX),
    )


def rate_limit_of(limit: Json | None) -> Json | None:
    """As on Redis: without both numbers there is no limit, and each window lets at least one job begin."""
    if not limit or limit.get("max") in (None, math.inf) or not whole(limit.get("duration")):
        return None
    return {"max": whole(math.ceil(float(limit["max"]))) or 1, "durationMs": whole(limit["duration"])}


def priority_of(priority: Any) -> int:
    """On Redis, a job with a negative priority is a prioritized one, and goes before the other prioritized ones."""
    return 1 if float(priority or 0) < 0 else whole(priority, COUNT_MAX)


def storable(options: Any) -> Any:
    """Redis drops an option that is None, and JSON has no infinity."""
    if isinstance(options, dict):
        return {name: storable(value) for name, value in options.items() if value is not None}
    return NUMBER_MAX if options == math.inf else options


def rules_of(options: Json) -> Json:
    """What the server must know of a job's options. Workers in other languages follow these, too."""
    backoff, group = options.get("backoff"), options.get("group") or {}
    backoff = backoff if isinstance(backoff, dict) else {"delay": backoff}
    delay, is_exponential = whole(backoff.get("delay")), backoff.get("type") == "exponential"
    return fields(
        priority=priority_of(options.get("priority")) or None,
        lifo=bool(options.get("lifo")) or None,
        attempts=whole(options.get("attempts"), COUNT_MAX) or None,
        backoff=fields(delayMs=delay, exponential=is_exponential, jitter=float(backoff.get("jitter") or 0) or None) if delay else None,
        keepCompleted=keep_of(options.get("removeOnComplete")),
        keepFailed=keep_of(options.get("removeOnFail")),
        group=None if group.get("id") is None else text(group["id"]),
        groupSizeMax=whole_if_set(group.get("maxSize")),
        then=options.get("then"),
        options=storable(options),
    )


def new_job(job: Job) -> Json:
    options: Json = job.opts
    new = rules_of(options) | fields(
        name=text(job.name or ""),
        id=text(job.id) if job.id else None,
        data=job.data,
        addedAt=whole(job.timestamp),
        delayMs=whole(options.get("delay")) or None,
    )
    if job.deduplication_id:
        given = options["deduplication"]
        flags = {flag: bool(given.get(flag)) for flag in ("extend", "replace", "reschedule", "keepLastIfActive")}
        new["deduplication"] = {"id": text(job.deduplication_id), "ttlMs": whole(given.get("ttl")), **flags}
    if parent := job.parent:
        on_failure = next((name for flag, name in ON_FAILURE.items() if parent.get(flag)), None)
        new["parent"] = fields(queue=queue_of(parent["queueKey"]), id=text(parent["id"]), onFailure=on_failure)
    return new


def _remove_of(keep: Json | None) -> Json | None:
    return fields(count=keep.get("count"), age=keep["ageMs"] / 1000 if "ageMs" in keep else None) if keep else None


def _options_of(job: Json) -> Json:
    if not isinstance(job.get("options"), dict):
        return _foreign_options_of(job)
    options: Json = storable(job["options"])
    if "attempts" not in options and job.get("attempts") == COUNT_MAX:
        options["attempts"] = NUMBER_MAX
    if "schedulerId" in job:
        # The server chooses the time of a scheduler's job. The worker computes the next time of a pattern from `prevMillis`.
        at = int(job["id"].rpartition(":")[2])
        options |= fields(jobId=job["id"], delay=whole(at - job["addedAt"]), prevMillis=at if options.get("prevMillis") else None)
    return options


def _foreign_options_of(job: Json) -> Json:
    """The options of a job that a client without BullMQ has added."""
    backoff = job.get("backoff")
    return fields(
        attempts=job.get("attempts"),
        backoff=backoff and {"type": "exponential" if backoff.get("exponential") else "fixed", "delay": backoff["delayMs"]},
        priority=job.get("priority") or None,
        lifo=job.get("lifo") or None,
        group={"id": job["group"]} if "group" in job else None,
        removeOnComplete=_remove_of(job.get("keepCompleted")),
        removeOnFail=_remove_of(job.get("keepFailed")),
    )


def job_hash(job: Json) -> Json:
    """What `Job.fromJSON` reads. The protocol leaves out a value that is None."""
    options, parent, failed_child = _options_of(job), job.get("parent"), job.get("failedChild")
    flags = {flag: True for flag, name in ON_FAILURE.items() if parent and parent.get("onFailure") == name}
    return fields(
        name=job["name"],
        data=_dumps(job.get("data", None if "options" in job else {})),
        opts=_dumps(options),
        progress=_dumps(job.get("progress", 0)),
        delay=job["delayMs"],
        priority=job["priority"],
        timestamp=job["addedAt"],
        ats=job["attemptsStarted"],
        atm=job["attemptsMade"],
        stc=job["stalledCount"],
        finishedOn=job.get("finishedAt"),
        processedOn=job.get("startedAt"),
        # With this key, the worker adds the next job. The server does that for the schedulers of other clients.
        rjk=job.get("schedulerId") if options.get("repeat") else None,
        failedReason=job.get("error"),
        defa=f"child {key_of(failed_child)} failed" if failed_child else job.get("deferredError"),
        stacktrace=_dumps(job["stackTraces"]),
        returnvalue=_dumps(job.get("result")),
        parentKey=parent and key_of(parent),
        parent=parent and _dumps({"id": parent["id"], "queueKey": _qualify(parent["queue"]), **flags}),
    )


def _texts(values: Json) -> dict[str, str]:
    return {name: value if isinstance(value, str) else _dumps(value) for name, value in values.items()}


def event_entry(event: Json) -> dict[str, str]:
    """The entry that a stream of Redis would have."""
    name, previous, data = event["event"], event.get("previous"), event.get("data")
    entry: Json = {field: event[field] for field in ("event", "jobId", "name", "deduplicationId", "deduplicatedJobId") if field in event}
    entry |= fields(failedReason=event.get("error"), delay=event.get("dueAt"))
    if "count" in event:
        entry["attemptsMade" if name == "retries-exhausted" else "count"] = event["count"]
    if "jobId" not in event:
        entry |= data if isinstance(data, dict) else {}
    elif name in ("completed", "progress"):
        entry["returnvalue" if name == "completed" else "data"] = _dumps(data)
    if previous:
        entry["prev"] = "wait" if (name, previous) == ("removed", "waiting") else previous
    return _texts(entry)


def scheduler_hash(scheduler: Json) -> dict[str, str]:
    """The hash that Redis would have for a scheduler."""
    job, get = scheduler["job"], scheduler.get
    times = fields(startDate=get("startAt"), endDate=get("endAt"), tz=get("timeZone"), pattern=get("pattern"), every=get("everyMs"))
    template = {name: _dumps(job[field]) for name, field in (("data", "data"), ("opts", "options")) if job.get(field, {}) != {}}
    return _texts(fields(name=job["name"], ic=get("count"), limit=get("limit"), offset=get("offsetMs", 0), **times, **template))
