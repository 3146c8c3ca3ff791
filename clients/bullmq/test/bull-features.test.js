'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { test } = require('node:test');
const { Bull, RARELY, opener } = require('./bull-support');
const { eventually, next, scene } = require('./support');

const never = () => new Promise(() => {});
const ids = (jobs) => jobs.map(({ id }) => id);

test('handlers with names, callbacks and concurrency report results, progress and logs', async (t) => {
  const queue = opener(t)();
  const running = [];
  queue.process('pair', 2, (job, done) => running.push(() => done(null, job.data.n)) === 2 && running.forEach((end) => end()));
  queue.process('*', 0, (job) => Promise.all([job.progress({ step: 1 }), job.log('line')]).then(() => job.name));
  const jobs = await queue.addBulk([{ name: 'pair', data: { n: 1 } }, { name: 'pair', data: { n: 2 } }, { name: 'a:b', opts: { jobId: 17 } }]);
  assert.deepEqual(await Promise.all(jobs.map((job) => job.finished())), [1, 2, 'a:b']);
  const job = await queue.getJob(17);
  assert.deepEqual([job.progress(), job.attemptsMade, await queue.getJobLogs(17)], [{ step: 1 }, 0, { logs: ['line'], count: 1 }]);
  assert.equal((await queue.getWorkers()).length, 1);
});

test('the constructor can be called and extended, and keeps its checks', async (t) => {
  class Mails extends Bull {}
  const { name } = opener(t)();
  const queues = [new Mails(`${name}:mail`), Bull(`${name}:mail`)];
  t.after(() => Promise.all(queues.map((queue) => queue.close())));
  await queues[0].add({});
  assert.deepEqual([queues[0] instanceof Mails, await queues[1].count()], [true, 1]);
  assert.throws(() => new Bull(name, { limiter: {} }), /Limiter requires/);
  await assert.rejects(queues[0].client.llen(queues[0].toKey('wait')), /llen .* cannot work/);
});

test('global events reach every queue, and local ones only their cause', async (t) => {
  const open = opener(t);
  const [queue, other, seen] = [open(), open(), []];
  for (const name of ['waiting', 'completed', 'global:waiting', 'global:active', 'global:progress', 'global:completed']) other.on(name, (...args) => seen.push([name, ...args]));
  await once(other, 'registered:global:completed');
  const ends = [next(queue, 'waiting'), next(other, 'global:drained'), next(other, 'global:completed')];
  queue.process((job) => job.progress(5).then(() => ({ a: 1 })));
  await queue.add({});
  await Promise.all(ends);
  assert.deepEqual(seen, [['global:waiting', '1', null], ['global:active', '1', 'waiting'], ['global:progress', '1', 5], ['global:completed', '1', '{"a":1}', 'active']]);
});

test("a timeout fails the attempt, and the backoff is Bull's", async (t) => {
  const { name, queue: modern } = scene(t);
  const queue = opener(t, name)();
  queue.process(never);
  const job = await queue.add({}, { timeout: 1, attempts: 3, backoff: { type: 'exponential', delay: 1e6 } });
  for (const delayMs of [1e6, 3e6]) {
    await eventually(() => job.isDelayed());
    assert.equal((await modern.getJob(job.id)).delay, delayMs);
    await job.promote();
  }
  await assert.rejects(job.finished(), /timed out/);
});

test('a sandbox uses the server of its worker', async (t) => {
  const [queue, target] = [opener(t)(), opener(t)()];
  queue.process(require.resolve('./bull-processor'));
  const pid = await (await queue.add({ queue: target.name })).finished();
  assert.deepEqual((await target.getWaiting())[0].data, { from: pid });
  assert.equal(process.env.STEADFAST_JOBS_SANDBOX, undefined);
});

test('the limiter holds for the queue, or for each group', async (t) => {
  for (const [groupKey, expected] of [[undefined, ['a']], ['user', ['a', 'b']]]) {
    const queue = opener(t)({ limiter: { max: 1, duration: 1e7, groupKey } });
    await queue.addBulk(['a', 'a', 'b', 'b'].map((user) => ({ data: { user } })));
    const users = [];
    queue.process(async (job) => users.push(job.data.user));
    await next(queue, 'drained');
    assert.deepEqual([users, await queue.count()], [expected, 4 - expected.length]);
  }
});

test('jobs that only have their group in their ids are limited, too', async (t) => {
  const open = opener(t);
  await open().addBulk(['1:a', '2:a', '3:b'].map((jobId) => ({ opts: { jobId } })));
  const queue = open({ limiter: { max: 1, duration: 1e7, groupKey: 'user' } });
  queue.process(async () => {});
  assert.deepEqual([ids(await next(queue, 'completed', 2)), ids(await queue.getDelayed())], [['1:a', '3:b'], ['2:a']]);
});

for (const stop of ['pause', 'close']) {
  test(`a local ${stop} after a job leaves the next one to others`, async (t) => {
    const open = opener(t);
    const [queue, other] = [open(), open()];
    await queue.addBulk([{}, {}]);
    queue.process(async () => {});
    await new Promise((resolve) => queue.once('completed', () => resolve(stop === 'pause' ? queue.pause(true) : queue.close())));
    await eventually(async () => (await other.getWaitingCount()) === 1, 'the return of the job', 20_000);
    if (stop === 'pause') await Promise.all([next(queue, 'completed'), queue.resume(true)]);
  });
}

test('a job stalls once, and then fails', async (t) => {
  const queue = opener(t)({ settings: { stalledInterval: 1e7 } });
  const [stalled, failed] = [next(queue, 'stalled'), next(queue, 'failed')];
  queue.process(3, (job) => job.releaseLock().then(queue.moveUnlockedJobsToWait).then(never));
  await queue.add({});
  const [job] = await failed;
  assert.deepEqual([ids(await stalled), job.failedReason, job.attemptsMade], [['1'], 'job stalled more than allowable limit', 0]);
});

test('a job whose lock has ended behind a blocking handler runs once', async (t) => {
  const queue = opener(t)({ settings: { lockDuration: 1000, stalledInterval: 100, retryProcessDelay: 1, maxStalledCount: 100 } });
  await queue.addBulk([{}, {}, {}, {}]);
  const [first, runs] = [[], []];
  queue.process(2, (job, done) => {
    if (first.length < 2) return void (first.push(done) === 2 && first.forEach((end) => end()));
    if (runs.push(job.id) === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200);
    done();
  });
  await eventually(async () => (await queue.getCompletedCount()) === 4);
  assert.deepEqual(runs.filter((id) => id === '4'), ['4']);
});

test('one queue at a time has the lock of a job', async (t) => {
  const open = opener(t);
  const mine = await open().add({});
  const theirs = await open().getJob(mine.id);
  assert.deepEqual([await mine.takeLock(), await theirs.takeLock(), await mine.extendLock(1e6), await theirs.extendLock(1e6)], [1, false, 1, 0]);
  await assert.rejects(theirs.remove(), /Could not remove/);
  await assert.rejects(theirs.releaseLock(), /Could not release/);
  await mine.releaseLock();
  await assert.rejects(mine.moveToCompleted('early', true), /not in the active state/);
  await assert.rejects(mine.moveToFailed(new Error('early'), true), /not in the active state/);
  const taken = await mine.queue.getNextJob();
  assert.equal(await theirs.takeLock(), false);
  await assert.rejects(theirs.moveToCompleted('theirs'), /Lock mismatch/);
  await taken.moveToCompleted('mine', true);
  await taken.releaseLock();
  assert.equal(await theirs.finished(), 'mine');
});

test('a repeatable job is a scheduler, which ends at its limit', async (t) => {
  const { name, queue: modern } = scene(t);
  const queue = opener(t, name)();
  await queue.add({}, { repeat: { every: 50, limit: 3 } });
  queue.process(async () => {});
  assert.deepEqual((await next(queue, 'completed', 3)).map(({ opts }) => opts.repeat.count), [1, 2, 3]);
  assert.deepEqual([await queue.count(), (await modern.getJobSchedulers())[0].key], [0, '__default__:::50']);
});

test('a repeatable job that many add has one next job, and each kind of removal stops it', async (t) => {
  const open = opener(t);
  const queue = open();
  const repeat = { cron: RARELY, tz: 'Asia/Tokyo' };
  const removals = [() => queue.removeRepeatable('a:b', repeat), (job) => queue.removeRepeatableByKey(job.opts.repeat.key), (job) => job.remove(), () => queue.empty(), () => queue.clean(-1000, 'delayed')];
  for (const remove of removals) {
    const [job] = await Promise.all([queue, open(), open()].map((it) => it.add('a:b', {}, { repeat })));
    assert.deepEqual(ids(await queue.getDelayed()), [job.id]);
    await remove(job);
    assert.deepEqual([await queue.count(), await queue.getRepeatableCount()], [0, 0]);
  }
});

test('a repeatable job can be removed and added again after its job was promoted', async (t) => {
  const [queue, repeat] = [opener(t)(), { cron: RARELY }];
  await (await queue.add({}, { repeat })).promote();
  queue.process(async () => {});
  await next(queue, 'completed', 1);
  await queue.removeRepeatable(repeat);
  const job = await queue.add({}, { repeat });
  assert.deepEqual(ids(await queue.getDelayed()), [job.id]);
  await Promise.all([next(queue, 'completed', 1), job.promote()]);
  assert.equal(await queue.getDelayedCount(), 1);
});

test('changes that nobody waits for keep their order, also before a close', async (t) => {
  const open = opener(t);
  const queue = open();
  const add = () => queue.add({}, { repeat: { cron: RARELY } });
  await add();
  await Promise.all([queue.empty(), add(), queue.removeRepeatable({ cron: RARELY }), add(), queue.add({}), queue.close()]);
  assert.deepEqual(await open().getJobCounts('waiting', 'delayed'), { waiting: 1, delayed: 1 });
});
