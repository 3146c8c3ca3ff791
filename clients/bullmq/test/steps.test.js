'use strict';
// Steps in the handlers of BullMQ 6, BullMQ 5 and Bull.
const assert = require('node:assert/strict');
const { randomUUID } = require('node:crypto');
const { mkdtempSync, readFileSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { describe, test } = require('node:test');
const { step } = require('..');
const { opener } = require('./bull-support');
const { PACKAGES, sceneOf } = require('./bullmq5-support');
const { eventually, scene, startProxy, url } = require('./support');

// `node --test` lists every option of Node.js here. BullMQ passes the list to its threads, which refuse options of the whole process.
process.execArgv = [];

const PROCESSOR = require.resolve('./steps-processor');

async function call(queue, operation, args) {
  const answer = await fetch(`${url}/jobs/v1/default/${queue}/${operation}`, { method: 'POST', body: JSON.stringify(args) });
  assert.ok(answer.ok, await answer.clone().text());
  return answer.json();
}

/** The same few calls for each library. */
function withJobs({ name, add, work }) {
  const read = async (id) => (await call(name, 'get', { ids: [id] })).jobs[0];
  async function ended({ id }) {
    await eventually(async () => (await read(id)).finishedAt, 'the end of the job');
    return read(id);
  }
  const names = async ({ id }) => (await call(name, 'steps', { id })).steps.map((it) => it.name);
  return { name, add, work, ended, names };
}

const ofBullMq = (library) => (t) => {
  const { name, queue, worker } = sceneOf(t, require(library));
  return withJobs({ name, add: (data, options) => queue.add('job', data, options), work: (handle, options) => worker(handle, options).on('error', () => {}) });
};

function ofBull(t) {
  const queue = opener(t, `bull-${randomUUID()}`)().on('error', () => {});
  return withJobs({ name: queue.name, add: (data, options) => queue.add(data, options), work: (handle, { concurrency = 1 } = {}) => (void queue.process(concurrency, handle), queue) });
}

const LIBRARIES = { ...Object.fromEntries(['bullmq', ...PACKAGES].map((name) => [name, ofBullMq(name)])), bull: ofBull };

function newFile(t) {
  const folder = mkdtempSync(join(tmpdir(), 'steps-'));
  t.after(() => rmSync(folder, { recursive: true }));
  return join(folder, 'runs');
}

for (const [library, open] of Object.entries(LIBRARIES)) {
  describe(library, { concurrency: true }, () => {
    const places = { 'in the worker': [require(PROCESSOR)], 'in a sandbox': [PROCESSOR], ...(library !== 'bull' && { 'in a thread': [PROCESSOR, { useWorkerThreads: true }] }) };
    for (const [place, processor] of Object.entries(places)) {
      test(`a later attempt only runs the step that has failed, ${place}`, async (t) => {
        const [{ add, work, ended, names }, file] = [open(t), newFile(t)];
        work(...processor);
        const job = await ended(await add({ file }, { attempts: 2 }));
        assert.deepEqual([job.result, job.error], [['late', 'yes'], 'no']);
        assert.deepEqual(await names(job), ['date', 'nothing', 'null', 'slow', 'flaky']);
        const lines = readFileSync(file, 'utf8').trim().split('\n');
        const saw = 'saw [{"at":"1970-01-01T00:00:00.000Z","text":"\\ud800"},"undefined",null]';
        assert.deepEqual(lines.filter((it) => it.startsWith('saw')), [saw, saw]);
        const runs = lines.filter((it) => !it.startsWith('saw')).map((it) => it.split(' '));
        assert.deepEqual(runs.map(([name]) => name), ['date', 'nothing', 'null', 'slow', 'flaky', 'flaky']);
        assert.equal(new Set(runs.map(([, key]) => key)).size, 5);
        assert.match(runs[4][1], /^[\da-f]{32}$/);
        assert.equal(runs[4][1], runs[5][1]);
      });
    }

    test('a worker that has lost its lock stores nothing, and begins no step', async (t) => {
      const { name, add, work, ended, names } = open(t);
      const seen = [];
      work(async (job) => {
        await step(job, 'first', () => 1);
        await step(job, 'second', () => call(name, 'terminate', { id: job.id })).catch((error) => seen.push(error.code));
        await step(job, 'third', () => seen.push('ran')).catch((error) => seen.push(error.code));
      });
      const job = await ended(await add({}));
      await eventually(() => seen.length === 2, 'both refusals');
      assert.deepEqual([seen, await names(job)], [['lock-lost', 'lock-lost'], ['first']]);
    });

    test('an attempt that the same worker has overtaken stores nothing, and does not end the later one', async (t) => {
      const { name, add, work, ended } = open(t);
      const [overtaken, refused] = [deferred(), deferred()];
      let attempts = 0;
      async function later(job) {
        await step(job, 'charge', () => (overtaken.resolve(), refused.promise));
        return step(job, 'mail', () => 'sent');
      }
      const handle = async (job) => {
        if (++attempts === 2) return later(job);
        await call(name, 'postpone', { id: job.id, delayMs: 5 });
        await overtaken.promise;
        await step(job, 'charge', () => 'old');
      };
      // The library emits the refusal of the first attempt's report.
      work(handle, { concurrency: 2 }).on('error', () => refused.resolve('new'));
      const job = await ended(await add({}));
      assert.deepEqual([job.result, (await call(name, 'steps', { id: job.id })).steps[0].result], ['sent', 'new']);
    });

    test('a repeated name is an error', async (t) => {
      const { add, work, ended } = open(t);
      work(async (job) => {
        for (const item of [1, 2]) await step(job, 'mail', () => item);
      });
      assert.match((await ended(await add({}))).error, /two steps with the name "mail"/);
    });

    for (const [kind, value, why] of [['no JSON', () => 1n, /is no JSON/], ['too large', () => 'x'.repeat(17 << 20), /at most \d+ are allowed/]]) {
      test(`a result that is ${kind} fails the job for good`, async (t) => {
        const { add, work, ended } = open(t);
        work((job) => step(job, 'charge', value));
        const job = await ended(await add({}, { attempts: 3 }));
        assert.match(job.error, why);
        assert.equal(job.attemptsMade, 1);
      });
    }
  });
}

function deferred() {
  let resolve;
  const promise = new Promise((it) => (resolve = it));
  return { promise, resolve };
}

test('a retry keeps the steps, and a start over runs them with new keys', async (t) => {
  const { name, add, work, ended } = LIBRARIES.bullmq(t);
  const keys = [];
  work(async (job) => {
    await step(job, 'charge', ({ idempotencyKey }) => keys.push(idempotencyKey));
    throw new Error('no');
  });
  const job = await add({});
  const counts = [];
  for (const retry of [() => undefined, () => job.retry(), () => call(name, 'retry', { id: job.id, startOver: true })]) {
    await retry();
    await ended(job);
    counts.push(new Set(keys).size);
  }
  assert.deepEqual([counts, keys.length], [[1, 1, 2], 2]);
});

test('a job with the id of a removed one has no steps, and other keys', async (t) => {
  const { add, work, ended } = LIBRARIES.bullmq(t);
  work((job) => step(job, 'charge', ({ idempotencyKey }) => idempotencyKey));
  const keys = [];
  while (keys.length < 2) {
    const job = await add({}, { jobId: 'order', timestamp: 1 });
    keys.push((await ended(job)).result);
    await job.remove();
  }
  assert.notEqual(keys[0], keys[1]);
});

test('steps go on if the job need not wait for children', async (t) => {
  const { add, work, ended } = LIBRARIES.bullmq(t);
  work(async (job, token) => [await step(job, 'a', () => 1), await job.moveToWaitingChildren(token), await step(job, 'b', () => 2)]);
  assert.deepEqual((await ended(await add({}))).result, [1, false, 2]);
});

test('the step beyond the limit does not run', async (t) => {
  const { add, work, ended, names } = LIBRARIES.bullmq(t);
  let runs = 0;
  work((job) => Promise.all(Array.from({ length: 1001 }, (_, index) => step(job, `item ${index}`, () => runs++))));
  const job = await ended(await add({}, { attempts: 2 }));
  assert.deepEqual([runs, job.steps, job.attemptsMade, (await names(job)).length], [1000, 1000, 1, 100]);
  assert.match(job.error, /a job may have 1000 steps/);
});

test('a result whose answer is lost is stored once', async (t) => {
  const proxy = await startProxy(t);
  const { queue, worker } = scene(t, require('..').steadfast({ url: proxy.url }));
  const { ended, names } = withJobs({ name: queue.name });
  worker(async (job) => {
    const saved = step(job, 'charge', () => (proxy.isMute = true));
    await eventually(async () => (await names(job)).length === 1, 'the result');
    proxy.cut();
    proxy.mend();
    return saved;
  });
  const job = await ended(await call(queue.name, 'add', {}));
  assert.deepEqual([job.result, job.steps, job.attemptsStarted], [true, 1, 1]);
});

test('a job that no worker has given out is refused', async (t) => {
  const job = await scene(t).queue.add('job', {});
  for (const other of [job, { id: '1' }, undefined]) await assert.rejects(step(other, 'a', () => 1), /must be the job that a worker/);
});
