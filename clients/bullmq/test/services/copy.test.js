'use strict';
// The copy of jobs and queues from a real Redis.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { steadfast } = require('../..');
const { Copy } = require('../../src/copy');
const { PENDING, RARELY, both, finish, names } = require('./copy-support');
const { eventually, next, url } = require('../support');

test('an id that Redis has given out names the same job afterwards, and no new one', async (t) => {
  const { queue, v5, copy } = await both(t);
  const old = await v5.queue().addBulk(['gone', 'stays', 'gone'].map((name) => ({ name })));
  await Promise.all([old[0].remove(), old[2].remove()]);
  await copy();
  const added = await queue.add('new', {});
  await v5.queue().add('late', {});
  await copy();
  assert.deepEqual((await queue.getJobs(['waiting'], 0, -1, true)).map(({ id, name }) => `${id} ${name}`), ['2 stays', `${added.id} new`, '4 late']);
  assert.ok(Number(added.id) > 1_000_000);
});

test('a move that an earlier version has begun keeps its prefix', async (t) => {
  const { queue, redis, v5, copy } = await both(t);
  const old = v5.queue();
  await old.add('early', {});
  await copy();
  await redis.hdel(old.toKey('steadfast-move'), 'keepsIds');
  await old.add('late', {});
  assert.deepEqual([(await copy()).jobs, (await queue.getJob('redis-2')).name], [1, 'late']);
});

for (const version of ['v6', 'v5']) {
  test(`${version}: jobs keep their order, times and children, and a second run only copies new ones`, async (t) => {
    const { name, queue, redis, [version]: library } = await both(t);
    const copy = () => new Copy({ redis, backend: steadfast({ url }) }).run();
    const old = library.queue();
    await old.addBulk([{ name: 'b', data: { x: 1 } }, { name: 'a', opts: { lifo: true } }, { name: 'e', opts: { priority: 3, attempts: 2 } }]);
    const delayed = await old.add('late', {}, { delay: 1e8 });
    await old.upsertJobScheduler('yearly', { pattern: RARELY }, { data: { y: 1 } });
    await library.flows().add({ name: 'parent', queueName: name, children: [...'cd'].map((child) => ({ name: child, queueName: name })) });
    await Promise.all([old.setGlobalConcurrency(3), old.setGlobalRateLimit(5, 1000)]);
    assert.deepEqual(await copy(), { jobs: 7, schedulers: 1 });
    const jobs = await queue.getJobs(['waiting', 'prioritized', 'waiting-children'], 0, -1, true);
    assert.deepEqual(jobs.map((job) => job.name), [...'abcde', 'parent']);
    assert.deepEqual([jobs[1].data, jobs[4].opts.attempts, (await jobs[5].getDependenciesCount()).unprocessed], [{ x: 1 }, 2, 2]);
    assert.equal((await queue.getBackend().job(delayed.id)).dueAt, delayed.timestamp + 1e8);
    assert.deepEqual(await queue.getJobSchedulers(), await old.getJobSchedulers());
    assert.deepEqual([await queue.getGlobalConcurrency(), await queue.getGlobalRateLimit()], [3, { max: 5, duration: 1000 }]);
    await queue.drain();
    await old.add('new', {});
    assert.deepEqual(await copy(), { jobs: 1, schedulers: 0 });
    assert.deepEqual([await old.isPaused(), await queue.isPaused(), (await old.getJob(delayed.id)).name], [true, false, 'late']);
  });

  test(`${version}: a job keeps its attempts, backoff, error, progress and log`, async (t) => {
    const { queue, worker, copy, [version]: library } = await both(t);
    const old = await library.queue().add('flaky', { n: 1 }, { jobId: 'flaky', attempts: 2, backoff: { type: 'fixed', delay: 1e8 } });
    await Promise.all([old.updateProgress({ step: 2 }), old.log('first'), old.log('second')]);
    await finish(library.worker(), new Error('once'));
    await copy();
    const job = await queue.getJob('flaky');
    assert.deepEqual([job.attemptsMade, job.attemptsStarted, job.failedReason, job.stacktrace.length, job.progress], [1, 1, 'once', 1, { step: 2 }]);
    assert.deepEqual([await job.getState(), (await queue.getJobLogs('flaky')).logs], ['delayed', ['first', 'second']]);
    await job.promote();
    await finish(worker(null), new Error('twice'));
    assert.equal(await job.getState(), 'failed');
  });

  test(`${version}: a paused queue stays paused until the operator resumes it`, async (t) => {
    const { queue, copy, [version]: library } = await both(t);
    const old = library.queue();
    await old.add('a', {});
    await old.pause();
    await old.add('b', {});
    assert.match((await copy()).said, /paused on Steadfast until you resume it/);
    assert.deepEqual([await queue.isPaused(), await names(queue)], [true, ['a', 'b']]);
    await queue.resume();
    await copy();
    assert.equal(await queue.isPaused(), false);
  });

  test(`${version}: deduplication goes on, and drops no job that Redis has let pass`, async (t) => {
    const { queue, copy, [version]: library } = await both(t);
    const old = library.queue();
    const options = (id, ttl) => ({ deduplication: { id, ttl } });
    await old.add('ended', {}, { ...options('throttled', 1e8), removeOnComplete: true });
    await finish(library.worker());
    await old.add('a', {}, options('x'));
    await old.removeDeduplicationKey('x');
    await old.add('b', {}, options('x'));
    await old.add('c', {}, options('both', 1e8));
    await queue.add('new', {}, options('both'));
    await copy();
    for (const id of ['x', 'throttled']) await queue.add('dropped', {}, options(id));
    assert.deepEqual(await names(queue), ['new', 'a', 'b', 'c']);
  });
}

test("Bull's jobs keep their names, order, times and attempts, and its workers stop", async (t) => {
  const { queue, worker, bull, redis, copy } = await both(t);
  const old = bull();
  old.process('flaky', () => Promise.reject(new Error('once')));
  const flaky = await old.add('flaky', {}, { attempts: 3, backoff: { type: 'exponential', delay: 1e8 }, timeout: 1e6 });
  await eventually(() => flaky.isDelayed());
  await old.pause(true);
  await old.add({ to: 'ada' }, { debounce: { id: 'd' } });
  for (const [name, priority] of [['second', 7], ['first', 2], ['third', Number.MAX_SAFE_INTEGER]]) await old.add(name, {}, { priority });
  const { jobs, said } = await copy();
  assert.match(said, /no option `timeout`[^]*1, 3, 7/);
  const [job, ours] = [await queue.getJob(flaky.id), worker(null)];
  assert.deepEqual([jobs, job.attemptsMade, job.opts.attempts, job.failedReason, await job.getState()], [5, 1, 3, 'once', 'delayed']);
  assert.equal(await queue.getDeduplicationJobId('d'), '2');
  for (const name of ['first', 'second', 'third', '__default__']) assert.equal((await finish(ours)).name, name);
  await old.add('flaky', {});
  assert.deepEqual([await old.isPaused(), await redis.llen(old.toKey('wait'))], [true, 0]);
  assert.equal((await copy()).jobs, 1);
});

test('finished jobs are named, and copied on request', async (t) => {
  const { queue, v6, copy } = await both(t);
  await v6.queue().addBulk([{ name: 'good' }, { name: 'bad' }]);
  const old = v6.worker();
  await finish(old, { total: 3 });
  await finish(old, new Error('no'));
  assert.match((await copy()).said, /1 completed and 1 failed jobs stay in Redis/);
  assert.deepEqual([(await copy({ finished: true })).finished, (await copy({ finished: true })).finished], [2, 0]);
  const [[good], [bad]] = [await queue.getCompleted(), await queue.getFailed()];
  assert.deepEqual([good.returnvalue, bad.failedReason, good.finishedOn], [{ total: 3 }, 'no', (await v6.queue().getJob('1')).finishedOn]);
  await bad.retry();
  assert.deepEqual(await names(queue), ['bad']);
});

test('it copies all jobs but those that it cannot, and names each of these', async (t) => {
  const { queue, redis, v6, copy } = await both(t);
  const old = v6.queue();
  const jobs = [{ name: 'a' }, { name: 'x'.repeat(1001) }, { name: 'b' }, { name: 'broken' }, { name: 'taken', opts: { jobId: 'own' } }];
  const [, ...bad] = (await old.addBulk(jobs)).filter(({ name }) => name !== 'b');
  await redis.hset(old.toKey(bad[1].id), 'data', '{"a":');
  await queue.add('other', {}, { jobId: 'own' });
  const keysOf = ({ problems }) => problems.map((problem) => problem.split(' is not copied: ')[0]).sort();
  for (const dryRun of [true, false]) assert.deepEqual(keysOf(await copy({ dryRun })), bad.map(({ id }) => old.toKey(id)));
  assert.deepEqual(await names(queue), ['other', 'a', 'b']);
  await queue.drain();
  await assert.rejects(new Copy({ redis, backend: steadfast({ url }) }).run(), /is not copied/);
  assert.deepEqual(await names(queue), ['taken']);
});

test('only ids that the server gives out change, and a reused id is a new job', async (t) => {
  const { queue, bull, copy } = await both(t);
  const old = bull();
  for (const jobId of ['1234567890123456789', '007', 'order:17:id', '42']) await old.add({}, { jobId });
  await copy();
  assert.deepEqual((await queue.getWaiting()).map(({ id }) => id), ['1234567890123456789', '007', 'order:17:id', '42']);
  await (await old.getJob('42')).remove();
  await old.add({ second: true }, { jobId: '42' });
  assert.deepEqual([(await copy()).jobs, await queue.count()], [1, 5]);
});

test('queues of other prefixes and databases are copied when they are named, and lose no job to each other', async (t) => {
  const { name, queue, queueOf, redis, connection, v6, bull, copy } = await both(t);
  await v6.queue(name, { prefix: 'app:[1]' }).add('prefixed', {});
  await bull(`${name}:send`).add('colon', {});
  for (const db of [0, 3]) await v6.queue(name, { connection: { ...connection, db } }).add('same', {}, { timestamp: 1e12 });
  await redis.set('user:7:id', 'no queue');
  assert.match((await copy()).said, new RegExp(`stay in Redis as they are: app:\\[1\\]:${name}\n`));
  await copy({ prefix: 'app:[1]' });
  assert.doesNotMatch((await copy()).said, /another Redis database/);
  await redis.select(3);
  assert.match((await copy()).said, /another Redis database was copied to the same queue/);
  const copied = [queue, queueOf(name, { prefix: 'app:[1]' }), queueOf('send', { prefix: `bull:${name}` })];
  assert.deepEqual(await Promise.all(copied.map((it) => names(it))), [['same', 'same'], ['prefixed'], ['colon']]);
});

test('it leaves alone what the first version of the command has copied', async (t) => {
  const { queue, redis, v6, copy } = await both(t);
  const old = v6.queue();
  const jobs = [await old.add('copied', {}), await old.upsertJobScheduler('copied', { every: 1e8 })];
  await old.pause();
  await redis.sadd('bull:copied-to-steadfast', jobs.map(({ id }) => old.toKey(id)));
  await old.add('new', {});
  await copy();
  assert.deepEqual([await names(queue), await queue.isPaused()], [['new'], false]);
});

test('it waits for a job that runs, and takes the job of a dead worker', async (t) => {
  const { queue, redis, v6, copy } = await both(t);
  const old = v6.queue();
  await old.add('dead', {}, { deduplication: { id: 'x', keepLastIfActive: true } });
  await old.addBulk([{ name: 'running' }, { name: 'waiting' }]);
  const worker = v6.worker(null, { lockDuration: 1e6 });
  const [dead, running] = [await worker.getNextJob('token'), await worker.getNextJob('token')];
  await old.add('kept', {}, { deduplication: { id: 'x', keepLastIfActive: true } });
  await redis.del(old.toKey(`${dead.id}:lock`));
  await copy({ report: (line) => /waiting until/.test(line) && running.moveToCompleted(1, 'token', false) });
  assert.deepEqual(await names(queue), ['dead', 'waiting', 'kept']);
});

test('it does not wait for the long lock of a worker that is gone, nor beyond its limit', async (t) => {
  const { queue, redis, v6, copy, command } = await both(t);
  const { id } = await v6.queue().add('locked', {});
  const worker = v6.worker(null, { lockDuration: 1e7 });
  await worker.getNextJob('token');
  assert.match((await copy({ waitMs: 0 })).problems.join(), /an old worker has the lock/);
  await worker.close();
  const { code, said } = await command();
  assert.deepEqual([code, /an old worker has the lock/.test(said), await queue.count()], [1, true, 0]);
  await redis.del(v6.queue().toKey(`${id}:lock`));
  assert.equal((await copy()).jobs, 1);
});

test('a long queue keeps its order', async (t) => {
  const { queue, v6, copy } = await both(t);
  const wanted = Array.from({ length: 1100 }, (_, index) => `job ${index}`);
  await v6.queue().addBulk(wanted.map((name) => ({ name })));
  await copy();
  assert.deepEqual(await names(queue, PENDING), wanted);
});

test('no job is left behind while an old producer still adds some', async (t) => {
  const { queue, worker, redis, v6, copy } = await both(t);
  const old = v6.queue();
  const multi = redis.multi.bind(redis);
  /** The producer adds a job before each of so many listings. */
  let left = Infinity;
  redis.multi = () => {
    const transaction = multi();
    const exec = transaction.exec.bind(transaction);
    return Object.assign(transaction, { exec: async () => (left-- > 0 && (await old.add('job', {})), exec()) });
  };
  await old.add('job', {});
  assert.match((await copy()).problems.join(), /still adds jobs/);
  left = 2;
  assert.deepEqual([(await copy()).problems, await queue.count()], [[], await old.count()]);
  await next(worker(async () => {}), 'completed', await old.count());
});
