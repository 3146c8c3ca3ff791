'use strict';
// Options as configuration really gives them, and what tools read.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { hostname } = require('node:os');
const { test } = require('node:test');
const { inspect } = require('node:util');
const Redis = require('ioredis');
const clock = require('../src/clock');
const { next, scene } = require('./support');

const HOUR = 3_600_000;
const three = ['a', 'b', 'c'].map((name) => ({ name, data: {} }));

const limitless = [
  { limiter: {} },
  { limiter: { max: undefined, duration: undefined } },
  { limiter: { max: NaN, duration: HOUR } },
  { limiter: { max: Infinity, duration: HOUR } },
  { limiter: { max: '', duration: '' } },
  { limiter: { max: 1, duration: 0 } },
  { limiter: { max: 1 } },
  { group: { limit: {} } },
  { group: { concurrency: NaN } },
  { metrics: { maxDataPoints: 1e6 } },
  { metrics: { maxDataPoints: Infinity } },
];
for (const options of limitless) {
  test(`a worker with ${inspect(options)} runs all jobs`, async (t) => {
    const { queue, worker } = scene(t);
    await queue.addBulk(three);
    const working = worker(async () => {}, options);
    const names = await Promise.race([next(working, 'completed', 3), next(working, 'error')]);
    assert.deepEqual(names.map((it) => it.message ?? it.name), ['a', 'b', 'c']);
  });
}

for (const [max, count] of [[0, 1], [0.4, 1], [-1, 1], [1.2, 2], ['2', 2]]) {
  test(`a limiter with a max of ${inspect(max)} lets ${count} begin, as on Redis`, async (t) => {
    const { queue, worker } = scene(t);
    await queue.addBulk(three);
    const byHand = worker(null, { limiter: { max, duration: String(HOUR) } });
    for (const token of 'abc') await byHand.getNextJob(token, { block: false });
    assert.equal(await queue.getActiveCount(), count);
  });
}

test('a worker that the server refuses pauses between its attempts', async (t) => {
  const begun = performance.now();
  await next(scene(t).worker(async () => {}, { name: 'x'.repeat(2000) }), 'error', 2);
  assert.ok(performance.now() - begun > 1500);
});

test('a job with endless attempts is retried until it completes', async (t) => {
  const { name, queue, worker, flows } = scene(t);
  const opts = { attempts: Infinity };
  await queue.add('plain', {}, opts);
  await flows().add({ name: 'flow', queueName: name, opts });
  await queue.upsertJobScheduler('s', { every: HOUR, limit: 1 }, { opts });
  const working = worker(async (job) => assert.ok(job.attemptsMade >= 3));
  assert.deepEqual((await next(working, 'completed', 3)).map((job) => job.attemptsMade), [4, 4, 4]);
  assert.equal(opts.attempts, Infinity);
});

test('a job with a negative priority goes after the plain jobs, and before those with a priority', async (t) => {
  const { queue, worker } = scene(t);
  await queue.addBulk([2, -1, 0].map((priority) => ({ name: String(priority), data: {}, opts: { priority } })));
  assert.deepEqual((await next(worker(async () => {}), 'completed', 3)).map((job) => job.name), ['0', '-1', '2']);
});

test('the list of workers has what bull-board shows', async (t) => {
  const { queue, worker } = scene(t);
  await worker(async () => {}, { name: 'first' }).waitUntilReady();
  const [{ id, addr, age, rawname }, ...others] = await queue.getWorkers();
  assert.deepEqual([addr, others], [`${hostname()}:${process.pid}`, []]);
  assert.match(`${id} ${age} ${rawname}`, /^[\da-f-]{36} \d+ \S+:w:first$/);
  await queue.getBackend().call('attend', { client: { id: 'a script', isWorker: true } });
  assert.ok((await queue.getWorkers()).some((it) => it.id === 'a_script' && it.addr === 'unknown'));
});

test('a closed queue refuses calls, unless it was given a client of Redis', async (t) => {
  const { name, queue, queueOf } = scene(t);
  const [own, shared] = [queueOf(name), queueOf(name, { connection: new Redis({ lazyConnect: true }) })];
  await Promise.all([own.close(), shared.close()]);
  await assert.rejects(own.add('own', {}), { message: 'Connection is closed.' });
  await shared.add('shared', {});
  assert.deepEqual((await queue.getWaiting()).map((job) => job.name), ['shared']);
});

test('queues that differ only in their database cause a warning', async (t) => {
  const { name, queueOf } = scene(t);
  const warned = once(process, 'warning');
  for (const connection of [{ db: 1 }, {}, { url: 'redis://redis:6379/2' }]) queueOf(name, { connection });
  assert.match((await warned)[0].message, /with db 1 and db 2 are one queue/);
});

test('queues that differ only in their host cause a warning, but two spellings of one host do not', (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  const pairs = [
    [{ host: 'eu' }, { url: 'redis://user:secret@us' }],
    [{ port: 1 }, { socket: { port: 2 } }],
    [{ path: '/redis' }, { sentinels: [], name: 'main' }],
    [{ host: 'EU', port: '6379' }, { url: 'rediss://eu/0' }],
    [{ db: 0 }, { host: '127.0.0.1' }],
    [{}, { url: 'no url' }],
  ];
  for (const pair of pairs) {
    const { name, queueOf } = scene(t);
    for (const connection of pair) queueOf(name, { connection });
  }
  const named = mock.calls.map((call) => /with host (.*) and host (.*) are one queue/.exec(call.arguments[0]).slice(1));
  assert.deepEqual(named, [['eu:6379', 'us:6379'], ['localhost:1', 'localhost:2'], ['/redis', 'main']]);
});

test('a wrapper around `Date.now` is only a fake clock if it tells another time', (t) => {
  const realNow = Date.now;
  let offset = 0;
  t.after(() => (Date.now = realNow));
  Date.now = () => realNow() + offset;
  assert.equal(clock.isFake(), false);
  offset = HOUR;
  assert.equal(clock.isFake(), true);
});

test('rate limits and deduplication keep their real deadlines with a fake clock', async (t) => {
  const { queue } = scene(t);
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 100 * HOUR });
  await queue.rateLimit(HOUR);
  const { id } = await queue.add('a', {}, { deduplication: { id: 'd', ttl: HOUR } });
  assert.equal(await queue.getDeduplicationJobId('d'), id);
  assert.equal(Math.round((await queue.getRateLimitTtl()) / HOUR), 1);
});
