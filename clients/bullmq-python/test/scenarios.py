"""Uses all of BullMQ's API, and prints what it has seen as JSON. `scenarios.py redis SOCKET` and `scenarios.py steadfast URL` must agree."""

import asyncio
import json
import sys
import time
import traceback

from bullmq import (
    DelayedError,
    FlowProducer,
    Queue,
    QueueEvents,
    QueueEventsProducer,
    UnrecoverableError,
    WaitingChildrenError,
    Worker,
)

import steadfast_bullmq

HOUR = 3_600_000
STATES = ("waiting", "prioritized", "delayed", "waiting-children", "active", "completed", "failed")
SCENARIOS = {}


def scenario(play):
    SCENARIOS[play.__name__] = play
    return play


def plain(value):
    """Without times and other values that differ from run to run."""
    if isinstance(value, (list, tuple)):
        return [plain(it) for it in value]
    if isinstance(value, dict):
        return {name: plain(it) for name, it in value.items()}
    if not hasattr(value, "attemptsMade"):
        return value
    names = "id name data opts progress priority attemptsMade attemptsStarted stalledCounter returnvalue failedReason parent parentKey"
    times = {name: bool(getattr(value, name)) for name in ("delay", "timestamp", "processedOn", "finishedOn")}
    # Python adds notes with the path of a value that it cannot serialize, and our messages have a path of their own.
    traces = [trace.partition("\nwhen serializing")[0].splitlines()[-1] for trace in value.stacktrace]
    return {name: getattr(value, name) for name in names.split()} | times | {"traces": traces}


class Stage:
    def __init__(self, name, connection):
        self.name, self.options, self.seen, self.made = name, {"connection": connection}, [], []
        self.queue = self.make(Queue, name)

    def make(self, kind, *args, **options):
        self.made.append(kind(*args, self.options | options))
        return self.made[-1]

    def worker(self, handle=None, name=None, **options):
        return self.make(Worker, name or self.name, handle, **options)

    def note(self, *values):
        self.seen.append(json.loads(json.dumps(plain(values))))

    async def see(self, *calls):
        for call in calls:
            try:
                self.note(len(self.seen), await call)
            except Exception as error:  # noqa: BLE001 - the error is what is compared
                self.note(len(self.seen), type(error).__name__, str(error))

    async def until(self, queue=None, **counts):
        while await (queue or self.queue).getJobCounts(*counts) != counts:
            await asyncio.sleep(0.02)

    async def look(self, queue=None):
        queue = queue or self.queue
        self.note(await queue.getJobCounts(), {state: sorted(await queue.getJobs([state]), key=lambda job: job.id) for state in STATES})


async def ids(jobs):
    return [job.id for job in await jobs]


@scenario
async def adding(s):
    q = s.queue
    for data in ({"a": [1, 2.0, 1e-7, None]}, None, "ü😀\0", 2**80, [], {1: True}, "\ud83d", 0, False, ""):
        await s.see(q.add("plain", data))
    for options in ({"jobId": "own"}, {"jobId": "own"}, {"jobId": "a:b"}, {"delay": HOUR}, {"priority": 3}, {"lifo": True}, {"attempts": 2, "backoff": 5}):
        await s.see(q.add("options", {}, options))
    await s.see(q.addBulk([{"name": "bulk", "data": number, "opts": {"priority": number}} for number in range(3)]), q.addBulk([]))
    await s.see(q.add("set", {1}), q.add("nan", float("nan")), q.add("orphan", 1, {"parent": {"id": "none", "queue": q.qualifiedName}}))
    await s.see(s.make(Queue, s.name, defaultJobOptions={"attempts": 7}).add("defaults", 1), q.getJob("none"), q.getJobState("none"))
    for other in (s.make(Queue, s.name, prefix="other"), s.make(Queue, "with:colon")):
        await s.see(other.add("apart", 1), other.getJobCounts("waiting"))
    await s.look()


@scenario
async def listing(s):
    q = s.queue
    await s.see(q.getWaiting(), q.getJobs([]), q.getJobs(["paused"]))
    await q.addBulk([{"name": "n", "data": 0, "opts": options} for n in range(1, 5) for options in ({}, {"priority": 9 - n}, {"delay": HOUR * (9 - n)})])
    for state in ("waiting", "prioritized", "delayed"):
        for start, end in ((0, -1), (1, 2), (0, 0), (2, 99), (-2, -1), (0, -2), (3, 1)):
            await s.see(ids(q.getJobs([state], start, end, True)), ids(q.getJobs([state], start, end, False)))
    await s.see(q.getCountsPerPriority([0, 5, 6, 1]), q.getJobCountByTypes("wait", "delayed"), q.getDelayedCount(), q.getWaitingCount())
    await q.addBulk([{"name": "many", "data": number} for number in range(1100)])
    s.note([job.data for job in await q.getWaiting(4)] == list(range(1100)))


@scenario
async def changing_jobs(s):
    q = s.queue
    waiting, delayed = await q.add("waiting", 1, {"keepLogs": 3}), await q.add("delayed", 2, {"delay": HOUR})
    await s.see(waiting.promote(), delayed.isDelayed(), delayed.promote(), delayed.isWaiting(), delayed.changePriority({"priority": 2}))
    await s.see(delayed.getState(), waiting.updateData({"b": 1}), waiting.updateProgress({"done": 0.5}), waiting.retry(), waiting.updateData({1}))
    await s.see(*(waiting.log(f"line {number}") for number in range(5)))
    await s.see(q.getJobLogs(waiting.id), q.getJobLogs(waiting.id, 1, 1), q.getJobLogs(waiting.id, 0, 1, False), q.getJobLogs("none"))
    await s.look()
    await s.see(waiting.remove(), q.remove("none"), waiting.updateData(1), waiting.updateProgress(1), waiting.promote(), waiting.changePriority({}))


@scenario
async def changing_queues(s):
    q = s.queue
    await s.see(q.getGlobalConcurrency(), q.setGlobalConcurrency(2), q.setGlobalConcurrency(3), q.getGlobalConcurrency(), q.removeGlobalConcurrency())
    await s.see(q.getGlobalRateLimit(), q.setGlobalRateLimit(5, HOUR), q.getGlobalRateLimit(), q.removeGlobalRateLimit(), q.removeGlobalRateLimit())
    await s.see(q.getRateLimitTtl(), q.rateLimit(HOUR))
    s.note(HOUR / 2 < await q.getRateLimitTtl() <= HOUR)
    await s.see(q.removeRateLimitKey(), q.removeRateLimitKey(), q.getRateLimitTtl(), q.removeDeprecatedPriorityKey(), q.client.ping())
    await q.addBulk([{"name": "n", "data": 0, "opts": options} for options in ({}, {}, {}, {"delay": HOUR}, {"delay": HOUR}, {"priority": 1})])
    await s.see(q.pause(), q.isPaused(), q.getJobCounts(), s.worker().getNextJob("t"), q.resume(), q.isPaused())
    await s.see(q.clean(HOUR, 0, "wait"), q.clean(-HOUR, 0, "waiting"), q.clean(-HOUR, 1, "wait"), q.drain(), q.getJobCounts())
    await s.see(q.promoteJobs(), q.getJobCounts(), q.add("late", 1, {"delay": HOUR}), q.drain(True), q.getJobCounts())
    await q.add("active", 1)
    await s.worker().getNextJob("t")
    await s.see(q.obliterate(), q.obliterate(force=True), q.getJobCounts(), q.isPaused())


@scenario
async def by_hand(s):
    q, worker = s.queue, s.worker()
    await q.addBulk([{"name": "n", "data": number} for number in range(4)])
    job = await worker.getNextJob("t")
    await s.see(job.isActive(), job.remove(), job.moveToCompleted(1, "wrong"), worker.backend.extendLock(job.id, "t", HOUR))
    s.note(await worker.backend.extendLocks([job.id, "none"], ["t", "t"], HOUR))
    await s.see(job.moveToCompleted({"sum": 1}, "t"), job.isCompleted(), job.moveToCompleted(1, "t"))
    job = await worker.getNextJob("u")
    job = await worker.nextJobFromJobData(*await job.moveToCompleted(None, "u", True), "u")
    await s.see(job.moveToFailed(Exception("no"), "u"), job.isFailed(), job.retry("completed"), job.retry("failed", {"resetAttemptsMade": True}))
    job = await worker.getNextJob("v")
    await s.see(job.moveToWaitingChildren("v", {}), job.moveToDelayed(round(time.time() * 1000) + HOUR, "v"))
    await s.look()


@scenario
async def working(s):
    q, order = s.queue, []

    async def handle(job, token):
        order.append(job.name)
        if job.name == "postponed" and job.attemptsStarted == 1:
            await job.moveToDelayed(round(time.time() * 1000) + 20, token)
            raise DelayedError
        if job.name in ("fails", "custom") or (job.name == "heals" and job.attemptsMade < 2):
            raise ValueError(f"attempt {job.attemptsMade}")
        if job.name == "final":
            raise UnrecoverableError("no use")
        return {1} if job.name == "set" else job.data

    jobs = {"last": {"priority": 2}, "second": {"priority": 1}, "first": {}, "gone": {"removeOnComplete": True}, "postponed": {}, "set": {"attempts": 2}}
    jobs |= {"heals": {"attempts": 5, "backoff": {"type": "exponential", "delay": 5}}, "final": {"attempts": 3}}
    jobs |= {"fails": {"attempts": 3, "stackTraceLimit": 2}, "custom": {"attempts": 2, "backoff": {"type": "mine"}}}
    await q.addBulk([{"name": name, "data": [name], "opts": options} for name, options in jobs.items()])
    worker = s.worker(handle, settings={"backoffStrategy": lambda *_: 7})
    await s.until(completed=5, failed=4)
    s.note([name for name in order if name in ("first", "second", "last")])
    await worker.close()
    for job in await q.getJobs(["completed", "failed"]):
        job.delay = 0
        s.seen.append(plain(job))
    s.seen[1:] = sorted(s.seen[1:], key=lambda job: job["id"])
    await s.see(q.retryJobs(), q.retryJobs({"state": "completed"}), q.getJobCountByTypes("waiting", "prioritized"))


@scenario
async def keeping_and_limiting(s):
    async def handle(job, token):
        return job.data

    await s.queue.addBulk([{"name": "n", "data": number} for number in range(6)])
    worker, done = s.worker(handle, removeOnComplete={"count": 2}, limiter={"max": 4, "duration": HOUR}, concurrency=1), asyncio.Queue()
    worker.on("completed", lambda job, result: done.put_nowait(result))
    s.note([await done.get() for _ in range(4)], await s.queue.getRateLimitTtl() > 0)
    await s.look()


@scenario
async def pausing_and_cancelling(s):
    begun = asyncio.Queue()

    async def handle(job, token, signal):
        begun.put_nowait(job.id)
        await signal.wait()
        raise UnrecoverableError(signal.reason)

    worker = s.make(Worker, s.name, handle, name="ada", concurrency=3)
    while not worker.waiting:
        await asyncio.sleep(0.01)
    # Redis lists both connections of a worker.
    s.note(sorted({(it["name"], it["rawname"]) for it in await s.queue.get_workers()}))
    await worker.pause()
    await s.see(s.queue.add("n", 1), s.queue.getJobCounts())
    worker.resume()
    s.note(worker.cancelJob(await begun.get(), "enough"))
    await s.until(failed=1)
    await s.look()


@scenario
async def stalling(s):
    async def handle(job, token):
        return "recovered"

    await s.queue.add("n", 1)
    for stalls, counts in ((1, {"completed": 1}), (0, {"failed": 1})):
        await s.worker(lockDuration=2000).getNextJob("t")
        worker, stalled = s.worker(handle, stalledInterval=100, maxStalledCount=stalls), []
        worker.on("stalled", stalled.append)
        await s.until(**counts)
        await worker.close()
        s.note(stalled)
        await s.queue.add("n", 2)
    await s.look()


@scenario
async def deduplicating(s):
    q = s.queue
    for options in ({"id": "a"}, {"id": "b", "ttl": HOUR}, {"id": "c", "ttl": HOUR, "extend": True, "replace": True}):
        await s.see(*(q.add("n", number, {"deduplication": options, "delay": HOUR}) for number in range(2)), q.getDeduplicationJobId(options["id"]))
    await s.see(q.getDeduplicationJobId("none"))
    await s.look()


def node(queue, name, *children, **options):
    return {"name": name, "queueName": queue, "data": name, "opts": {"jobId": name, **options}, "children": list(children)}


@scenario
async def flows(s):
    async def handle(job, token):
        if job.name.startswith("bad"):
            raise ValueError("bad")
        return await job.getChildrenValues() or job.data

    flow, other = s.make(FlowProducer), s.make(Queue, "{tagged}")
    await s.see(flow.add(node(s.name, "root", node(s.name, "a"), node(other.name, "b", node(s.name, "c")))), flow.addBulk([]))
    flags = ("failParentOnFailure", "ignoreDependencyOnFailure", "removeDependencyOnFailure", "continueParentOnFailure")
    await s.see(flow.addBulk([node(s.name, flag, node(s.name, f"bad-{flag}", **{flag: True})) for flag in flags]))
    for parent in (s.queue, other):
        orphan = node(s.name, "orphan", parent={"id": "none", "queue": parent.qualifiedName})
        await s.see(flow.add(orphan), flow.addBulk([orphan, node(s.name, "sound")]))
    await s.see(flow.add(node(s.name, "removed", node(other.name, "too"))), s.queue.remove("removed"), other.getJobState("too"))
    await s.look()
    s.worker(handle), s.worker(handle, other.name)
    await s.until(completed=7, failed=5)
    await s.look()
    await s.look(other)


@scenario
async def a_large_flow(s):
    tree = await s.make(FlowProducer).add(node(s.name, "root", *(node(s.name, f"c{number}") for number in range(1001))))
    await s.see(s.queue.getJobCounts(), tree["job"].isWaitingChildren(), tree["job"].remove(), s.queue.getJobCounts())


@scenario
async def children_of_a_running_job(s):
    other = s.make(Queue, "{distant}")

    async def handle(job, token):
        if job.name == "parent" and job.attemptsStarted == 1:
            for queue in (s.queue, other):
                await s.see(queue.add("child", queue.name, {"parent": {"id": job.id, "queue": job.queueQualifiedName}}))
            if await job.moveToWaitingChildren(token, {}):
                raise WaitingChildrenError
        return await job.getChildrenValues() or job.data

    await s.queue.add("parent", 0)
    s.worker(handle), s.worker(handle, other.name)
    await s.until(completed=2)
    await s.look()


@scenario
async def schedulers(s):
    q, in_2100 = s.queue, 4_102_444_800_000

    async def upsert(*args):
        job = await q.upsertJobScheduler(*args)
        return job and (job.id, job.name, job.data, await job.getState(), await q.remove(job.id))

    await s.see(upsert("cron", {"pattern": "0 6 * * *", "tz": "Europe/Berlin", "startDate": in_2100}, "digest", {"a": 1}, {"attempts": 2}))
    await s.see(upsert("every", {"every": HOUR, "startDate": in_2100, "endDate": in_2100 * 2, "limit": 5}), upsert("over", {"every": 5, "endDate": 1}))
    await s.see(q.getJobSchedulers(), q.getJobSchedulers(0, 0, True), q.getJobScheduler("cron"), q.getJobSchedulersCount())
    await s.see(q.isJobScheduler("cron"), q.removeJobScheduler("cron"), q.removeJobScheduler("cron"), q.isJobScheduler("cron"), q.getJobCounts())

    async def handle(job, token):
        return [job.repeatJobKey, job.data, job.opts["repeat"]["count"]]

    s.worker(handle)
    await q.upsertJobScheduler("often", {"every": 100, "limit": 3}, "n", {"b": 2})
    await q.upsertJobScheduler("seconds", {"pattern": "* * * * * *", "limit": 2})
    await s.until(completed=5)
    s.note(sorted((job.returnvalue for job in await q.getCompleted()), key=str), await q.getJobCounts())


@scenario
async def events(s):
    reader, seen = s.make(QueueEvents, s.name, lastEventId="0"), asyncio.Queue()
    names = "added waiting active progress completed failed retries-exhausted delayed removed paused resumed duplicated deduplicated cleaned mine completed:1"
    for name in names.split():
        reader.on(name, lambda fields, _, name=name: seen.put_nowait((name, fields | ({"delay": True} if "delay" in fields else {}))))
    q, worker = s.queue, s.worker()
    await q.addBulk([{"name": "n", "data": 0}] * 2)
    job = await worker.getNextJob("t")
    await job.updateProgress({"at": 1})
    await job.moveToCompleted({"sum": "ü"}, "t")
    await (await worker.getNextJob("u")).moveToFailed(Exception("no"), "u")
    for options in ({"delay": HOUR}, {"jobId": "a"}, {"jobId": "a"}, {"deduplication": {"id": "d"}}, {"deduplication": {"id": "d"}}):
        await q.add("n", 0, options)
    await q.remove("a"), await q.pause(), await q.resume(), await q.clean(-HOUR, 0, "failed")
    await s.make(QueueEventsProducer, s.name).publishEvent({"eventName": "mine", "jobId": "7", "number": 1.5, "text": "ü"})
    while not s.seen or s.seen[-1][0] != "mine":
        s.note(*await seen.get())


async def play(name, connection):
    stage = Stage(name, connection)
    try:
        await asyncio.wait_for(SCENARIOS[name](stage), 90)
        await asyncio.gather(*(it.close() for it in stage.made))
    except Exception:  # noqa: BLE001 - the other scenarios go on
        return {"crash": traceback.format_exc(), "seen": stage.seen}
    return {"crash": None, "seen": stage.seen}


async def main(backend, address):
    if backend == "steadfast":
        steadfast_bullmq.register(address)
    # With its default timeout, redis-py can miss the cancellation of a worker's wait, and then repeats that wait for ever. `close` would hang.
    connection = {"unix_socket_path": address, "socket_timeout": None} if backend == "redis" else {}
    print(json.dumps(dict(zip(SCENARIOS, await asyncio.gather(*(play(name, connection) for name in SCENARIOS)), strict=True))))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
