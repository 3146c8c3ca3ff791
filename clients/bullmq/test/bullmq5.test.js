'use strict';
// The features of BullMQ 5, with an early and a late version.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { describe, test } = require('node:test');
const { register } = require('..');
const { PACKAGES, runNext, sceneOf } = require('./bullmq5-support');
const { eventually, next, url } = require('./support');

// `node --test` lists every option of Node.js here. BullMQ passes the list to its threads, which refuse options of the whole process.
process.execArgv = [];

register({ url });

const RARELY = `0 0 1 ${((new Date().getMonth() + 6) % 12) + 1} *`;
const RHYTHMS = [{ every: 1e11 }, { pattern: RARELY, tz: 'Asia/Tokyo' }];
const ids = (jobs) => jobs.map((job) => job.id);
const fail = () => Promise.reject(new Error('no'));
const FEATURES = [];
/** `needs` is a method of `Queue` that not all versions have. */
const feature = (title, check, needs = 'add') => FEATURES.push({ title, check, needs });

feature('a job has its result, progress, log and metrics', async ({ queue, worker, events }) => {
  const handle = async (job) => {
    await job.updateProgress({ done: 1 });
    for (const line of ['one', 'two']) await job.log(line);
    return job.data;
  };
  worker(handle, { metrics: { maxDataPoints: 10 } });
  const added = await queue.add('job', { to: 'ada' }, { keepLogs: 1 });
  assert.deepEqual(await added.waitUntilFinished(events()), { to: 'ada' });
  const job = await queue.getJob(added.id);
  assert.deepEqual([job.progress, job.attemptsMade, job.opts.keepLogs, await job.isCompleted()], [{ done: 1 }, 1, 1, true]);
  assert.deepEqual(await queue.getJobLogs(job.id), { logs: ['two'], count: 1 });
  assert.equal((await queue.getMetrics('completed')).meta.count, 1);
  assert.equal((await queue.getWorkers()).length, 1);
});

feature('a job is retried with and without a backoff', async ({ queue, worker }) => {
  await queue.addBulk([undefined, 5].map((backoff) => ({ name: 'job', data: {}, opts: { attempts: 3, backoff } })));
  const failures = await next(worker(fail), 'failed', 6);
  assert.equal(failures.filter((job) => job.finishedOn > 0).length, 2);
  const failed = await queue.getFailed();
  assert.deepEqual(failed.map((job) => [job.attemptsMade, job.stacktrace.length, job.failedReason]), Array(2).fill([3, 3, 'no']));
});

feature('the waiting jobs of a paused queue count as paused', async ({ queue }) => {
  await Promise.all([queue.add('job', {}), queue.add('job', {}), queue.pause()]);
  assert.deepEqual(await queue.getJobCounts('waiting'), { waiting: 0, paused: 2 });
  assert.deepEqual([ids(await queue.getWaiting()), await queue.clean(0, 0, 'wait')], [['1', '2'], []]);
  assert.deepEqual(await queue.clean(-1000, 1, 'paused'), ['1']);
  await queue.resume();
  assert.deepEqual(await queue.getJobCounts('waiting'), { waiting: 1, paused: 0 });
});

feature('calls take effect in their order, also just before close', async ({ queue, worker }) => {
  const options = { jobId: 'own' };
  await Promise.all([queue.add('gone', {}, options), queue.remove('own'), queue.add('kept', {}, options), queue.close()]);
  assert.equal((await worker().getNextJob('token'))?.name, 'kept');
});

feature('workers that pause and close leave no job behind', async ({ queue, worker }) => {
  const ran = [];
  const start = () => worker(async (job) => void ran.push(job.id), { concurrency: 5, drainDelay: 60, lockDuration: 1e6 });
  const first = start();
  await once(first, 'drained');
  await first.pause();
  const jobs = await queue.addBulk(Array(60).fill({ name: 'job', data: {} }));
  first.resume();
  await once(first, 'completed');
  await first.close();
  assert.equal(await queue.getActiveCount(), 0);
  start();
  await eventually(async () => (await queue.getCompletedCount()) === jobs.length);
  assert.deepEqual(ran.sort(), ids(jobs).sort());
});

feature('a worker that waits for a job pauses, and resumes', async ({ queue, worker }) => {
  const idle = worker(async () => {}, { drainDelay: 60 });
  await eventually(() => Boolean(idle.waiting));
  await idle.pause();
  const job = await queue.add('job', {});
  assert.equal(await job.getState(), 'waiting');
  idle.resume();
  await eventually(() => job.isCompleted());
});

feature('close waits for the job whose handler has called it', async ({ queue, worker }) => {
  const [, last] = await queue.addBulk(['first', 'closes'].map((name) => ({ name, data: {} })));
  async function handle(job) {
    if (job.name !== 'closes') return;
    void closing.close();
    for (const percent of [25, 50, 75]) await job.updateProgress(percent);
  }
  const closing = worker(handle, { concurrency: 5 });
  await once(closing, 'closed');
  assert.equal(await last.getState(), 'completed');
});

for (const doNotWaitActive of [false, true]) {
  feature(`after pause(${doNotWaitActive}), a worker keeps none of the jobs that it has gathered, and each runs once`, async ({ queue, worker }) => {
    const ran = [];
    const jobs = await queue.addBulk(Array(20).fill({ name: 'job', data: {} }));
    const paused = worker(async (job) => void ran.push(job.id), { concurrency: 5, lockDuration: 1e6 });
    // The worker has two jobs then, and has begun neither.
    await new Promise((resolve) => {
      const createJob = paused.createJob.bind(paused);
      paused.createJob = (raw, id) => {
        if (id === jobs[1].id) resolve();
        return createJob(raw, id);
      };
    });
    await paused.pause(doNotWaitActive);
    await eventually(async () => (await queue.getActiveCount()) === 0);
    paused.resume();
    await eventually(async () => (await queue.getCompletedCount()) === jobs.length);
    assert.deepEqual(ran.sort(), ids(jobs).sort());
  });
}

feature('a job that comes with a report after the loop of a closing worker has ended is not left active', async ({ queue, worker, library }) => {
  await queue.addBulk(['postpones', 'completes', 'next'].map((name) => ({ name, data: {} })));
  const handlers = {
    // Its end needs no answer from the server, so it wakes the loop before the other job does.
    async postpones(job, token) {
      await job.moveToDelayed(Date.now() + 1e6, token);
      closing.emit('postponed');
      await once(closing, 'closing');
      throw new library.DelayedError();
    },
    async completes() {
      await postponed;
      // By then, its report asks for the next job.
      process.nextTick(() => closing.close());
    },
    next() {},
  };
  const closing = worker((job, token) => handlers[job.name](job, token), { concurrency: 2, lockDuration: 1e6 });
  const postponed = once(closing, 'postponed');
  await once(closing, 'closed');
  const { active, wait, completed } = await queue.getJobCounts('active', 'wait', 'completed');
  assert.deepEqual([active, wait + completed], [0, 2]);
});

feature('a parent gets the values of its children, and a child can fail it', async ({ name: queueName, worker, flows, events }) => {
  const [producer, listener] = [flows(), events()];
  const add = (child) => producer.add({ name: 'parent', queueName, children: [{ queueName, ...child }] });
  const [good, bad] = [await add({ name: 'good' }), await add({ name: 'bad', opts: { failParentOnFailure: true } })];
  assert.equal((await producer.getFlow({ id: good.job.id, queueName })).children[0].job.name, 'good');
  assert.equal((await good.job.getDependenciesCount()).unprocessed, 1);
  worker((job) => ({ good: async () => 7, bad: fail, parent: () => job.getChildrenValues() })[job.name]());
  assert.deepEqual(Object.values(await good.job.waitUntilFinished(listener)), [7]);
  await assert.rejects(bad.job.waitUntilFinished(listener), /child .* failed/);
  await assert.rejects(producer.add({ name: 'orphan', queueName, opts: { parent: { id: 'none', queue: `bull:${queueName}` } } }), /Missing key for parent/);
});

feature('a job that stalls too often fails without another run', async ({ queue, worker }) => {
  await queue.add('job', {});
  const job = await worker(null, { maxStalledCount: 0 }).getNextJob('token');
  await job.extendLock('token', 1);
  const checker = worker(fail, { stalledInterval: 20, maxStalledCount: 0 });
  const [[stalled], [, error]] = await Promise.all([once(checker, 'stalled'), once(checker, 'failed')]);
  assert.deepEqual([stalled, error.message], [job.id, 'job stalled more than allowable limit']);
});

feature('a worker can hold its queue back', async ({ queue, worker, library }) => {
  const limited = worker(() => limited.rateLimit(1e6).then(() => Promise.reject(library.Worker.RateLimitError())), { limiter: { max: 5, duration: 1 } });
  const job = await queue.add('job', {});
  await eventually(async () => (await queue.getRateLimitTtl()) > 1000 && job.isWaiting());
});

for (const rhythm of RHYTHMS) {
  const [kind] = Object.keys(rhythm);
  feature(`a repeatable job with ${kind} is added once, and goes on until it is removed`, async ({ queue, worker }) => {
    const add = () => queue.add('report', { to: 'ada' }, { repeat: rhythm, jobId: 'own', attempts: 4 });
    const [first, again, byHand] = [await add(), await add(), worker()];
    const listed = await queue.getRepeatableJobs();
    assert.deepEqual([again.id, listed.map(({ key, name, next }) => [key, name, next])], [first.id, [[first.repeatJobKey, 'report', first.opts.prevMillis]]]);
    for (const count of [1, 2]) {
      const { data, opts } = await runNext(queue, byHand);
      assert.deepEqual([data, opts.attempts, opts.repeat.count, await queue.count()], [{ to: 'ada' }, 4, count, 1]);
    }
    assert.deepEqual([await queue.removeRepeatable('report', rhythm), await queue.removeRepeatable('report', rhythm, 'own'), await queue.count()], [false, true, 0]);
    await add();
    assert.deepEqual([await queue.count(), await queue.removeRepeatableByKey(listed[0].key), await queue.count()], [1, true, 0]);
  });

  const checkScheduler = async ({ queue, worker }) => {
    const upsert = () => queue.upsertJobScheduler('a:b:c:d:e', { ...rhythm, limit: 2 }, { name: 'report', data: { to: 'ada' } });
    const [first, again, byHand] = [await upsert(), await upsert(), worker()];
    assert.deepEqual([again.id, (await queue.getJobSchedulers()).map(({ name }) => name)], [first.id, ['report']]);
    assert.equal((await runNext(queue, byHand)).id, first.id);
    assert.deepEqual([(await runNext(queue, byHand)).data, await queue.count()], [{ to: 'ada' }, 0]);
    assert.equal(await queue.removeJobScheduler('a:b:c:d:e'), true);
  };
  feature(`a scheduler with ${kind} runs up to its limit`, checkScheduler, 'upsertJobScheduler');
}

feature('adding a repeatable job again does not bring a promoted job back', async ({ queue, worker }) => {
  const add = () => queue.add('report', {}, { repeat: { pattern: RARELY } });
  await add();
  await runNext(queue, worker());
  const following = ids(await queue.getDelayed());
  await add();
  assert.deepEqual(ids(await queue.getDelayed()), following);
});

feature('a repeatable job with an invalid end is refused', async ({ queue }) => {
  for (const end of [{ limit: NaN }, { endDate: 'soon' }]) await assert.rejects(queue.add('tick', {}, { repeat: { every: 500, ...end } }));
  assert.deepEqual(await queue.getRepeatableJobs(), []);
});

test('in an early version, a pattern with `immediately` does not run at each add', async (t) => {
  const { queue, worker } = sceneOf(t, require('bullmq5early'));
  const add = () => queue.add('report', {}, { repeat: { pattern: RARELY, immediately: true } });
  await add();
  await runNext(queue, worker());
  await add();
  assert.deepEqual(await queue.getJobCounts('wait', 'delayed'), { wait: 0, delayed: 1 });
});

feature('a worker runs a repeatable job up to its limit', async ({ queue, worker }) => {
  await queue.add('tick', {}, { repeat: { every: 20, limit: 3, immediately: true } });
  await next(worker(async () => {}), 'completed', 3);
  assert.equal(await queue.count(), 0);
});

async function checkDebounce({ queue, events }) {
  const add = () => queue.add('job', {}, { debounce: { id: 'd' } });
  assert.deepEqual(ids([await add(), await add()]), ['1', '1']);
  assert.deepEqual(await next(events(), 'debounced'), [{ jobId: '1', debounceId: 'd' }]);
  assert.equal(await queue.removeDebounceKey('d'), 1);
}
feature('a job is debounced', checkDebounce, 'removeDebounceKey');

for (const useWorkerThreads of [false, true]) {
  feature(`the queue of a sandbox in a ${useWorkerThreads ? 'thread' : 'process'} is on Steadfast`, async ({ queue, worker, events, from }) => {
    worker(require.resolve('./bullmq5-processor'), { useWorkerThreads });
    const job = await queue.add('job', { library: from });
    assert.equal(await job.waitUntilFinished(events()), 1);
  });
}

for (const from of PACKAGES) {
  describe(from, { concurrency: true }, () => {
    const library = require(from);
    for (const { title, check } of FEATURES.filter(({ needs }) => library.Queue.prototype[needs])) {
      test(title, { timeout: 60_000 }, (t) => check({ ...sceneOf(t, library), library, from }));
    }
  });
}

for (const from of [...PACKAGES, 'bullmq']) {
  test(`${from}: a job that was taken by hand stays active until somebody checks for stalls`, async (t) => {
    const { queue, worker } = sceneOf(t, require(from));
    const byHand = worker(null, { stalledInterval: 1 });
    await queue.add('taken', {});
    const job = await byHand.getNextJob('token');
    await job.extendLock('token', 1);
    await queue.add('later', {}, { delay: 300 });
    let other;
    await eventually(async () => (other = await byHand.getNextJob('other')));
    assert.deepEqual([other.name, await job.getState()], ['later', 'active']);
    await byHand.startStalledCheckTimer();
    await eventually(() => job.isWaiting());
  });
}
