'use strict';
// BullMQ's API on a real server.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { DelayedError, UnrecoverableError, WaitingChildrenError } = require('bullmq');
const { eventually, next, scene, url } = require('./support');
const { inBatches, steadfast } = require('..');

const names = (jobs) => jobs.map((job) => job.name).join(' ');
const job = (name, opts) => ({ name, data: {}, opts });

/** Takes jobs by hand until there is none. */
async function takeAll(worker) {
  const jobs = [];
  for (let job; (job = await worker.getNextJob('token', { block: false })); ) jobs.push(job);
  return jobs;
}

test('a job runs, and its data, progress, log and result can be read', async (t) => {
  const { queue, worker, events } = scene(t);
  const listener = events();
  await listener.waitUntilReady();
  worker(async (job) => {
    await job.updateProgress({ done: 1 });
    for (const line of ['a', 'b', 'c']) await job.log(line);
    return job.data;
  });
  for (const data of [{ text: 'é\ud83d', list: [1.5, null] }, null, 'text', 0]) {
    const added = await queue.add('name', data, { keepLogs: 2 });
    assert.deepEqual(await added.waitUntilFinished(listener), data);
    const read = await queue.getJob(added.id);
    assert.deepEqual([read.data, read.returnvalue, read.progress, read.attemptsMade], [data, data, { done: 1 }, 1]);
    assert.deepEqual(await queue.getJobLogs(added.id, 0, -1, false), { logs: ['c', 'b'], count: 2 });
  }
});

test('jobs go by lifo, order and priority, and lists show them so', async (t) => {
  const { queue, worker } = scene(t);
  const [low, high] = [{ priority: 2 ** 21 - 1 }, { priority: 1 }];
  await queue.addBulk([job('f', low), job('d', high), job('b'), job('e', high), job('c'), job('a', { lifo: true }), job('x', { delay: 1e7 })]);
  assert.equal(names(await queue.getJobs(['waiting', 'prioritized'], 0, -1, true)), 'a b c d e f');
  assert.equal(names(await queue.getJobs(['waiting'], 1, 2, false)), 'b a');
  assert.deepEqual(await queue.getCountsPerPriority([0, 1, 2]), { 0: 3, 1: 2, 2: 0 });
  assert.equal(names(await takeAll(worker(null))), 'a b c d e f');
});

test('a job is retried with its backoff, until an error is unrecoverable', async (t) => {
  const { queue, worker } = scene(t);
  const began = [];
  const failing = worker((job) => {
    began.push(job.processedOn);
    throw job.attemptsMade < 2 ? new Error('again') : new UnrecoverableError('never');
  });
  const failed = next(failing, 'failed', 3);
  const { id } = await queue.add('a', {}, { attempts: 9, backoff: { type: 'exponential', delay: 40 } });
  await failed;
  const read = await queue.getJob(id);
  assert.deepEqual([await read.getState(), read.failedReason, read.stacktrace.length], ['failed', 'never', 3]);
  assert.ok(began[1] - began[0] >= 40 && began[2] - began[1] >= 80, `${began}`);
});

test('ids and deduplication keep a job from being added twice', async (t) => {
  const { queue, worker } = scene(t);
  const replace = { delay: 1e7, deduplication: { id: 'r', replace: true } };
  const [byId, last] = [{ jobId: 'own' }, { deduplication: { id: 'l', keepLastIfActive: true } }];
  await queue.addBulk([job('a', byId), job('x', byId), job('x', replace), job('d', replace), job('b', last), job('x', last)]);
  const taken = await takeAll(worker(null));
  await queue.addBulk([job('x', last), job('c', last)]);
  await taken[1].moveToCompleted(1, 'token', false);
  assert.equal(names([...taken, ...(await queue.getWaiting()), ...(await queue.getDelayed())]), 'a b c d');
});

test('a flow over two queues gives its results and failures to the parent', async (t) => {
  const { name, worker, flows } = scene(t);
  const child = (id, opts) => ({ name: id, queueName: `${name}-child`, opts: { jobId: id, ...opts } });
  worker((job) => (job.name === 'good' ? 7 : Promise.reject(new Error('bad'))), { queue: `${name}-child` });
  const parents = worker(async (job) => [await job.getChildrenValues(), await job.getIgnoredChildrenFailures()]);
  const [completed, failed] = [next(parents, 'completed'), next(parents, 'failed')];
  await flows().addBulk([
    { name: 'one', queueName: name, children: [child('good'), child('ignored', { ignoreDependencyOnFailure: true })] },
    { name: 'two', queueName: name, children: [child('fatal', { failParentOnFailure: true })] },
  ]);
  const key = (id) => `bull:${name}-child:${id}`;
  assert.deepEqual((await completed)[0].returnvalue, [{ [key('good')]: 7 }, { [key('ignored')]: 'bad' }]);
  assert.equal((await failed)[0].failedReason, `child ${key('fatal')} failed`);
});

test('a flow that is added again, or with an old child, does not wait for a child that has failed', async (t) => {
  const { name, queue, worker, flows } = scene(t);
  const [producer, children] = [flows(), worker(null, { queue: `${name}-child` })];
  const child = (jobId, opts) => ({ name: 'child', queueName: `${name}-child`, opts: { jobId, ...opts } });
  const take = () => children.getNextJob('token', { block: false });
  for (const option of ['ignoreDependencyOnFailure', 'removeDependencyOnFailure']) {
    for (const first of ['flow', 'flow without the option', 'child']) {
      const id = `${option}, ${first}`;
      const flowWith = (opts) => ({ name: 'parent', queueName: name, opts: { jobId: id }, children: [child(`${id}-bad`, opts), child(`${id}-good`)] });
      const flow = flowWith({ [option]: true });
      await producer.add({ flow, 'flow without the option': flowWith({}), child: child(`${id}-bad`) }[first]);
      await (await take()).moveToFailed(new Error('bad'), 'token');
      await producer.add(flow);
      assert.equal(await queue.getJobState(id), 'waiting-children');
      await (await take()).moveToCompleted(1, 'token', false);
      assert.equal(await queue.getJobState(id), 'waiting', id);
    }
  }
});

test('a flow can be read although its ids and its prefix have colons', async (t) => {
  const { name, flows } = scene(t);
  for (const prefix of ['bull', 'a:b:c']) {
    const children = ['plain', 'x:y:z'].map((jobId) => ({ name: 'child', queueName: name, opts: { jobId } }));
    const producer = flows({ prefix });
    const { job } = await producer.add({ name: 'parent', queueName: name, children });
    const flow = await producer.getFlow({ id: job.id, queueName: name, prefix });
    assert.deepEqual(flow.children.map((child) => child.job.id).sort(), ['plain', 'x:y:z']);
  }
});

test('a job can wait for a time and for children that it adds', async (t) => {
  const { queue, worker } = scene(t);
  const stepping = worker(async (job, token) => {
    if (job.name === 'child' || job.attemptsStarted === 3) return;
    if (job.attemptsStarted === 1) throw (await job.moveToDelayed(Date.now() + 20, token), new DelayedError());
    await queue.add('child', {}, { parent: { id: job.id, queue: job.queueQualifiedName } });
    assert.ok(await job.moveToWaitingChildren(token));
    throw new WaitingChildrenError();
  });
  const completed = next(stepping, 'completed', 2);
  await queue.add('parent', {});
  assert.equal(names(await completed), 'child parent');
});

test('limits hold for all workers together, and groups take turns', async (t) => {
  const { queue, worker } = scene(t);
  await queue.addBulk(['a1', 'a2', 'a3', 'b1', 'b2', 'b3'].map((name) => job(name, { group: { id: name[0] } })));
  await assert.rejects(queue.add('a4', {}, { group: { id: 'a', maxSize: 3 } }), { code: 'group-full' });
  await queue.setGlobalConcurrency(2);
  assert.equal(names([...(await takeAll(worker(null))), ...(await takeAll(worker(null)))]), 'a1 b1');
  await queue.removeGlobalConcurrency();
  await queue.getBackend().configureGroup('a', { paused: true });
  assert.equal(names(await takeAll(worker(null, { group: { concurrency: 2 } }))), 'b2');
  await queue.getBackend().configureGroup('a', {});
  await queue.setGlobalRateLimit(1, 1e7);
  assert.equal((await takeAll(worker(null))).length, 1);
  assert.ok((await queue.getRateLimitTtl()) > 9e6);
});

test('a scheduler adds one job after the other, up to its limit', async (t) => {
  const { queue, worker } = scene(t);
  const completed = next(worker(async () => {}), 'completed', 3);
  await queue.upsertJobScheduler('often', { every: 30, limit: 3 }, { data: { a: 1 } });
  const times = (await completed).map((job) => Number(job.id.split(':')[2]));
  assert.deepEqual(times.map((time) => (time - times[0]) % 30), [0, 0, 0]);
  await queue.upsertJobScheduler('yearly', { pattern: '0 0 1 1 *', tz: 'Asia/Tokyo' });
  const [pending, ...others] = await queue.getDelayed();
  await assert.rejects(pending.remove(), /belongs to a job scheduler/);
  assert.deepEqual([others, await queue.removeJobScheduler('yearly'), await queue.count()], [[], true, 0]);
});

test("a worker computes the next time of a pattern from its job's time, also after a late upsert", async (t) => {
  const { queue } = scene(t);
  const nextAt = Date.now() + 1e7;
  const scheduler = { id: 's', pattern: '0 0 1 1 *', job: {}, nextAt, nextOptions: { prevMillis: nextAt - 1e7 } };
  await queue.getBackend().call('upsertScheduler', scheduler);
  assert.deepEqual((await queue.getDelayed()).map((job) => job.opts.prevMillis), [nextAt]);
});

test('operations on all jobs go through all pages', async (t) => {
  const { queue, worker } = scene(t);
  const counts = async () => Object.values(await queue.getJobCounts('waiting', 'delayed', 'failed'));
  await queue.addBulk(Array.from({ length: 300 }, () => job('a', { delay: 1e7 })));
  await queue.promoteJobs();
  const failing = worker(() => Promise.reject(new Error('no')), { concurrency: 50, removeOnFail: { count: 280 } });
  await next(failing, 'failed', 300);
  await failing.close();
  assert.equal((await queue.clean(0, 30, 'failed')).length, 30);
  await queue.retryJobs();
  assert.deepEqual([await counts(), (await queue.getWaiting()).length], [[250, 0, 0], 250]);
  await queue.drain();
  await queue.add('a', {});
  await queue.obliterate();
  assert.deepEqual(await counts(), [0, 0, 0]);
});

test('a stalled job goes to another worker, and the first one cannot complete it', async (t) => {
  const { queue, worker } = scene(t);
  await queue.add('a', {});
  const lost = await worker(null).getNextJob('token');
  await lost.extendLock('token', 1);
  const [done] = await next(worker(async () => 'second', { stalledInterval: 20 }), 'completed');
  await assert.rejects(lost.moveToCompleted('first', 'token'), { code: -2, message: 'Missing lock for job 1. moveToFinished' });
  assert.deepEqual([done.stalledCounter, (await queue.getJob('1')).returnvalue], [1, 'second']);
});

test('the token of a job that was pushed works in another process, too', async (t) => {
  const { name, queue, worker } = scene(t);
  const waiting = worker(null);
  await waiting.getNextJob('none');
  const [taken] = await Promise.all([waiting.getNextJob('token'), queue.add('a', {})]);
  const elsewhere = await scene(t).queueOf(name).getJob(taken.id);
  await elsewhere.moveToCompleted(1, 'token', false);
});

test("the token of a worker's long job works in another process, too", async (t) => {
  const { name, queue, worker } = scene(t);
  const elsewhere = scene(t).queueOf(name);
  const working = worker((job, token) => eventually(async () => (await elsewhere.getJob(job.id)).extendLock(token, 60_000)));
  await next(working, 'drained');
  await Promise.all([next(working, 'completed'), queue.add('a', {})]);
});

test('a worker that closes keeps no job', async (t) => {
  const { queue, worker } = scene(t);
  for (let round = 0; round < 10; round++) {
    const closing = worker(async () => {}, { lockDuration: 3_600_000 });
    await next(closing, 'drained');
    await Promise.all([queue.add('a', {}), closing.close()]);
    await eventually(async () => (await queue.getActiveCount()) === 0);
  }
});

test('events can be read again from any point', async (t) => {
  const { queue, events } = scene(t);
  await queue.addBulk([job('a'), job('b'), job('c')]);
  const first = await new Promise((resolve) => events({ lastEventId: '0' }).once('added', (_, id) => resolve(id)));
  assert.equal(names(await next(events({ lastEventId: first }), 'added', 2)), 'b c');
});

test('bad input gets an error, and changes nothing', async (t) => {
  const { queue } = scene(t);
  const added = await queue.add('a', {});
  await assert.rejects(queue.addBulk([job('b'), job('c', { parent: { id: 'x', queue: 'bull:none' } })]), /Missing key for parent job bull:none:x/);
  for (const size of [16e6, 20e6]) await assert.rejects(queue.add('b', 'x'.repeat(size)), { code: 'too-large' });
  await assert.rejects(added.promote(), { code: -3, message: 'Job 1 is not in the delayed state. promote' });
  await assert.rejects(queue.updateJobProgress('7', 1), { code: -1, message: 'Missing key for job 7. updateProgress' });
  assert.deepEqual([await queue.count(), (await queue.add('b', {})).id], [1, '2']);
});

test('a worker follows the options of a job that a script has added', async (t) => {
  const { name, queue, worker } = scene(t);
  const failed = next(worker(() => Promise.reject(new Error('no')), { name: 'w' }), 'failed', 2);
  const body = JSON.stringify({ name: 'a', data: { to: 1 }, attempts: 2, keepFailed: { count: 0 } });
  await fetch(`${url}/jobs/v1/default/${name}/add`, { method: 'POST', body });
  assert.deepEqual([(await failed)[1].data, await queue.getJob('1'), await queue.getWorkersCount()], [{ to: 1 }, undefined, 1]);
});

test('delays follow a fake clock', async (t) => {
  const { queue, worker } = scene(t);
  t.mock.timers.enable({ apis: ['Date'], now: 1e12 });
  const completed = next(worker(async () => {}), 'completed');
  await queue.add('a', {}, { delay: 1e9 });
  assert.equal(await queue.getDelayedCount(), 1);
  t.mock.timers.tick(1e9);
  assert.equal((await completed)[0].processedOn, 1e12 + 1e9);
});

test('a batch has at most its size, and a job of it can fail alone', async (t) => {
  const { queue, worker } = scene(t);
  const sizes = [];
  const handle = async (jobs) => (sizes.push(jobs.length), jobs.map(({ data }) => (data === 2 ? new Error('two') : data * 10)));
  await queue.addBulk([1, 2, 3, 4, 5].map((data) => ({ name: 'row', data })));
  const working = worker(inBatches(handle, { size: 3, timeoutMs: 1000 }), { concurrency: 6 });
  const [completed, [failed]] = await Promise.all([next(working, 'completed', 4), next(working, 'failed')]);
  assert.deepEqual(sizes, [3, 2]);
  assert.deepEqual([completed.map((job) => job.returnvalue).sort(), failed.failedReason], [[10, 30, 40, 50], 'two']);
});

test('a job whose result is too large fails without another attempt', async (t) => {
  const { queue, worker } = scene(t);
  await queue.add('job', 1, { attempts: 3 });
  const [failed] = await next(worker(async () => 'x'.repeat(16e6), { lockDuration: 3_600_000 }), 'failed');
  assert.equal(await failed.getState(), 'failed');
  assert.match(failed.failedReason, /the result has \d+ bytes/);
});

test('a worker closes although it has never reached the server', async (t) => {
  const { worker } = scene(t, steadfast({ url: 'http://127.0.0.1:1', timeoutMs: 600_000 }));
  const lonely = worker(async () => {});
  await next(lonely, 'error');
  await lonely.close();
});

test('pages of pending children leave none out while others complete', async (t) => {
  const { name, flows, worker } = scene(t);
  const children = Array.from({ length: 9 }, (_, index) => ({ name: String(index), queueName: name }));
  const flow = await flows().add({ name: 'parent', queueName: name, children });
  const first = await flow.job.getDependencies({ unprocessed: { count: 5 } });
  const working = worker(null);
  for (const _ of [1, 2]) await (await working.getNextJob('token')).moveToCompleted(null, 'token', false);
  const second = await flow.job.getDependencies({ unprocessed: { cursor: first.nextUnprocessedCursor, count: 5 } });
  const ids = [...first.unprocessed, ...second.unprocessed].map((key) => key.split(':').at(-1));
  assert.deepEqual([ids, second.nextUnprocessedCursor], [flow.children.map(({ job }) => job.id), 0]);
  assert.equal((await flow.job.getDependencies({ unprocessed: { count: 0 } })).nextUnprocessedCursor, 0);
});

test('a long list of schedulers has each of them once, also while they add jobs', async (t) => {
  const { queue, worker } = scene(t);
  const ids = Array.from({ length: 250 }, (_, index) => `s${index}`).sort();
  await Promise.all(ids.map((id) => queue.upsertJobScheduler(id, { every: 10 })));
  const working = worker(async () => {}, { concurrency: 20 });
  await next(working, 'completed');
  for (let round = 0; round < 6; round++) {
    assert.deepEqual((await queue.getJobSchedulers(0, -1, round % 2 === 0)).map(({ key }) => key).sort(), ids);
  }
  await working.close();
});

test('one check recovers all stalled jobs, however many they are', async (t) => {
  const { queue, worker } = scene(t);
  await queue.addBulk(Array.from({ length: 450 }, () => job('stalls')));
  const { jobs } = await queue.getBackend().call('take', { token: 'dead', count: 450, lockMs: 1, graceMs: 1e9 });
  const backend = worker(null).getBackend();
  let recovered;
  await eventually(async () => (recovered = await backend.moveStalledJobsToWait()).length > 0);
  assert.equal(recovered.length, jobs.length);
});
