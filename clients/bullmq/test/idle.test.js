'use strict';
// A job stalls only if a handler has begun it.
const assert = require('node:assert/strict');
const { fork } = require('node:child_process');
const { randomUUID } = require('node:crypto');
const { once } = require('node:events');
const { rmSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { test } = require('node:test');
const { Job, Queue, Worker } = require('bullmq');
const { steadfast } = require('..');
const { HandOver, elapsed } = require('../src/hand-over');
const { StallMeter, withTimeWindow } = require('../../../tests/shared/node');
const { eventually, next, scene, url } = require('./support');

const HOUR = 3_600_000;
const STRICT = { maxStalledCount: 0, stalledInterval: 50 };

const waits = (queue) => eventually(async () => (await queue.getBackend().call('clients')).waitingTakes > 0);

function busyProcess(t, name, lockMs, concurrency = 1, ...flags) {
  const [child, heard, file] = [fork(join(__dirname, 'busy-process.js'), [url, name, lockMs, concurrency, ...flags]), [], join(tmpdir(), randomUUID())];
  child.on('message', (message) => heard.push(message));
  t.after(() => (child.kill('SIGKILL'), rmSync(file, { force: true })));
  const hears = (message) => eventually(() => heard.includes(message));
  /** Lets it go on, and returns the jobs that it has ever run. */
  const end = async () => {
    writeFileSync(file, '');
    child.kill('SIGCONT');
    child.send({ close: true });
    await once(child, 'disconnect');
    return heard.filter((message) => message.startsWith('ran'));
  };
  return { child, file, heard, hears, end };
}

/** Measures stalls until the test ends. The probe is a commit, so a stall of the disk counts. */
function measureStalls(t) {
  // This hook must run before the one that closes the queue.
  t.after(() => stalls.stop());
  const { queue } = scene(t);
  let probes = 0;
  const stalls = new StallMeter(() => queue.setGlobalConcurrency(++probes));
  return stalls;
}

/** A job passes about six times from one process to another within its lock. If the lock is over first, one of these has stalled. */
const lockHasEnded = (stalls, what, lockedAt, lockMs) => stalls.errorForLate(what, lockedAt, lockMs / 6);

/** Waits for a condition, and for a later commit. Both must come within the job's first lock. */
function beforeLockEnds(stalls, queue, id, lockMs, condition) {
  let lockedAt;
  return eventually(async () => {
    const holds = condition();
    // This commit is a barrier: the server has then applied the marks and renewals from before the condition was read.
    await queue.updateJobProgress(id, 0);
    lockedAt ??= (await queue.getJob(id)).processedOn;
    const ageMs = lockedAt ? Date.now() - lockedAt : 0;
    if (ageMs > lockMs) throw lockHasEnded(stalls, `the lock of job ${id} has ended before ${condition}`, performance.now() - ageMs, lockMs);
    return holds;
  }, String(condition));
}

async function assertRanOnce(queue, id) {
  await eventually(async () => (await queue.getJob(id)).finishedOn);
  const job = await queue.getJob(id);
  assert.deepEqual([await job.getState(), job.stalledCounter, job.attemptsStarted], ['completed', 0, 1]);
}

for (const how of ['blocked', 'frozen']) {
  test(`a free worker gets the job while an idle one is ${how}`, async (t) => {
    const { name, queue, worker } = scene(t);
    const { child, file, hears, end } = busyProcess(t, name, HOUR);
    await waits(queue);
    if (how === 'frozen') child.kill('SIGSTOP');
    else await (child.send({ blockUntilFile: file }), hears('blocks'));
    await once(worker(async () => {}, { ...STRICT, lockDuration: HOUR, drainDelay: HOUR }), 'drained');
    await assertRanOnce(queue, (await queue.add('mail')).id);
    assert.deepEqual(await end(), []);
  });
}

test('a job that a blocked process has got with its last report does not stall, and does not begin there', (t) =>
  withTimeWindow(t.name, async (scale) => {
    const { name, queue, worker } = scene(t);
    const lockMs = 3000 * scale;
    await queue.pause();
    const { file, hears, end } = busyProcess(t, name, lockMs);
    const [first, { id }] = await queue.addBulk([{ name: 'blocks afterwards', data: file }, { name: 'mail' }]);
    await waits(queue);
    const stalls = measureStalls(t);
    const resumedAt = performance.now();
    await queue.resume();
    await hears('blocks');
    const isLate = () => performance.now() > resumedAt + lockMs;
    await eventually(() => isLate() || first.isCompleted());
    const state = await queue.getJobState(id);
    if (isLate()) throw lockHasEnded(stalls, 'the first lock may have ended before its report', resumedAt, lockMs);
    assert.equal(state, 'active');
    worker(async () => {}, { ...STRICT, lockDuration: HOUR });
    await assertRanOnce(queue, id);
    assert.deepEqual(await end(), ['ran blocks afterwards']);
  }));

test('such a job begins there if its lock still holds', async (t) => {
  const { name, queue } = scene(t);
  await queue.pause();
  const { file, hears } = busyProcess(t, name, HOUR);
  const [, { id }] = await queue.addBulk([{ name: 'blocks afterwards', data: file }, { name: 'mail' }]);
  await queue.resume();
  await hears('blocks');
  // The answer is old by then.
  await eventually(async () => Date.now() - (await queue.getJob(id)).processedOn > 1100);
  writeFileSync(file, '');
  await assertRanOnce(queue, id);
});

for (const [how, before, ...flags] of [['at its start', 0], ['with its reports', 3], ['through a wrapped factory', 0, 'wrapped']]) {
  /** The process gets three jobs, of which the first blocks it. */
  async function blockedSiblings(t, lockMs) {
    const { name, queue, worker } = scene(t);
    await queue.pause();
    const busy = busyProcess(t, name, lockMs, 3, ...flags);
    const names = [...Array(before).fill('gathers'), 'blocks', 'sibling', 'sibling'];
    const jobs = await queue.addBulk(names.map((name) => ({ name, data: busy.file })));
    const [blocker, ...siblings] = jobs.slice(before);
    const stalls = measureStalls(t);
    await queue.resume();
    // The lock of the first job ends first.
    await beforeLockEnds(stalls, queue, jobs[0].id, lockMs, () => busy.heard.includes('blocks'));
    return { ...busy, stalls, queue, worker, blocker, siblings };
  }

  test(`jobs that a worker gets ${how} behind one that blocks it do not stall, and do not begin there`, (t) =>
    withTimeWindow(t.name, async (scale) => {
      const lockMs = 3000 * scale;
      const { stalls, queue, worker, end, blocker, siblings } = await blockedSiblings(t, lockMs);
      worker(async () => {}, { ...STRICT, lockDuration: HOUR });
      // The server looks for missing reports every 100 ms (docs/reference/job-protocol.md#idle-workers has their timeout).
      const marksDueAt = Date.now() + Math.min(lockMs / 2, 2000) + 100;
      await beforeLockEnds(stalls, queue, blocker.id, lockMs, () => Date.now() > marksDueAt);
      for (const { id } of siblings) await assertRanOnce(queue, id);
      await eventually(() => blocker.isFailed());
      assert.equal((await end()).at(-1), 'ran blocks');
    }));

  test(`jobs that a worker gets ${how} behind one that blocks it begin there if their locks still hold`, async (t) => {
    const { queue, file, siblings } = await blockedSiblings(t, HOUR);
    const blockedAt = Date.now();
    // The answers are old by then.
    await eventually(() => Date.now() - blockedAt > 1100);
    writeFileSync(file, '');
    for (const { id } of siblings) await assertRanOnce(queue, id);
  });
}

test('no job is reported before its handler, however many begin in a row', async () => {
  const [tokens, reported] = [Array.from({ length: 2000 }, (_, index) => `worker:${index}`), []];
  const handOver = new HandOver({ options: {}, connection: { begin: (begun) => reported.push(...begun) }, call: async () => ({ ids: [] }) });
  const worker = Object.create({ id: 'worker', isRunning: () => true, processJob: () => reported.splice(0).join() });
  handOver.guard(worker);
  await Promise.all(tokens.map((token) => handOver.admit(token, token, elapsed(), true)));
  assert.deepEqual(await Promise.all(tokens.map((token) => worker.processJob({ id: token }, token))), tokens);
});

test('the jobs that come with reports keep their order, also after a job that had to renew its lock', async () => {
  const [answers, order] = [new Map(), []];
  const handOver = new HandOver({ options: {}, connection: { begin() {} }, call: async () => ({ ids: [] }) });
  const processJob = ({ id }) => new Promise((resolve) => answers.set(id, resolve));
  const worker = Object.create({ id: 'worker', isRunning: () => true, processJob });
  handOver.guard(worker);
  const askedAt = elapsed();
  await handOver.admit('old', 'worker:old', askedAt, true);
  await eventually(() => elapsed() - askedAt > 1100);
  await handOver.admit('fresh', 'worker:fresh', elapsed(), true);
  const ended = ['old', 'fresh'].map(async (id) => order.push(await worker.processJob({ id }, `worker:${id}`)));
  await eventually(() => answers.size === 2);
  answers.get('old')('third job');
  answers.get('fresh')('fourth job');
  await Promise.all(ended);
  assert.deepEqual(order, ['third job', 'fourth job']);
});

test('a worker that a wrapper hides from the package causes a warning', async (t) => {
  const factory = steadfast({ url });
  const bound = (backend, name) => (typeof backend[name] === 'function' ? backend[name].bind(backend) : backend[name]);
  const { worker } = scene(t, (...args) => new Proxy(factory(...args), { get: bound }));
  const warned = once(process, 'warning');
  worker(async () => {}, { concurrency: 2 });
  assert.match((await warned)[0].message, /hides the worker/);
});

test('a worker that is closed by force begins the job that it has announced, and gives the next one back', async (t) => {
  const { name, queue } = scene(t);
  const [{ id }] = await queue.addBulk([{ name: 'first' }, { name: 'second' }]);
  const begun = [];
  const worker = new Worker(name, async ({ id }) => void begun.push(id), { connection: {}, concurrency: 3, lockDuration: HOUR }, steadfast({ url }));
  // The worker asks for the second job before it begins the first.
  await once(worker, 'active');
  await worker.close(true);
  await eventually(async () => begun.length > 0 && (await queue.getWaitingCount()) === 1);
  assert.deepEqual(begun, [id]);
});

for (const what of ['blocks', 'kills']) {
  test(`a job that ${what} its process at once stalls`, (t) =>
    withTimeWindow(t.name, async (scale) => {
      const { name, queue, worker } = scene(t);
      const lockMs = 1000 * scale;
      const { child, file, heard } = busyProcess(t, name, lockMs);
      await waits(queue);
      const stalls = measureStalls(t);
      const { id } = await queue.add(what, file);
      await beforeLockEnds(stalls, queue, id, lockMs, () => child.signalCode === 'SIGKILL' || heard.includes('blocks'));
      const [job] = await next(worker(async () => {}, { ...STRICT, lockDuration: HOUR }), 'failed');
      assert.equal(job.failedReason, 'job stalled more than allowable limit');
    }));
}

test('a worker that is closed by force takes no job with it', async (t) => {
  const { name, queue } = scene(t);
  for (let round = 0; round < 10; round++) {
    const begun = [];
    const worker = new Worker(name, async ({ id }) => void begun.push(id), { connection: {}, lockDuration: HOUR }, steadfast({ url }));
    // In every other round it has just had a job, so its wait takes the next one.
    if (round % 2 === 0) await waits(queue);
    else await Promise.all([queue.add('first'), once(worker, 'completed')]);
    const adding = queue.add('second');
    if (round % 4 > 1) await adding;
    await worker.close(true);
    const job = await adding;
    await eventually(async () => begun.includes(job.id) || (await job.getState()) === 'waiting');
    await queue.obliterate({ force: true });
  }
});

test('the token of a job is valid on another connection from the start', async (t) => {
  const { name, queue, worker } = scene(t);
  const other = new Queue(name, { connection: {} }, steadfast({ url }));
  t.after(() => other.close());
  const working = worker(async ({ id }, token) => new Job(other, 'same', {}, {}, id).extendLock(token, HOUR));
  await waits(queue);
  for (let round = 0; round < 3; round++) {
    const [[, extended]] = await Promise.all([once(working, 'completed'), queue.add('job')]);
    assert.equal(extended, 1);
  }
});

test('a job keeps 100 stack traces, and an error of 64 KiB', async (t) => {
  const { queue, worker } = scene(t);
  const { id } = await queue.add('job', {}, { attempts: 102 });
  const fail = async (job) => {
    throw Object.assign(new Error(job.attemptsMade === 101 ? 'x'.repeat(60_000) : 'no'), { stack: 'here' });
  };
  await next(worker(fail), 'failed', 102);
  const job = await queue.getJob(id);
  assert.deepEqual([job.stacktrace.length, job.failedReason.length], [100, 60_000]);
});
