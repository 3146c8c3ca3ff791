'use strict';
// The option `repeat` of BullMQ 5, on Redis and on Steadfast, with seeded calls and a fake clock.
const assert = require('node:assert/strict');
const { randomUUID } = require('node:crypto');
const { test } = require('node:test');
const { PACKAGES } = require('../bullmq5-support');
const { openBackends } = require('../differential/backends');
const { Random } = require('../differential/random');
const { HOUR, START } = require('../differential/time');
const { url } = require('../support');

const [SEEDS, STEPS] = [6, 15];

function repeatableOf(random, name) {
  const rhythm = random.pick({ every: HOUR }, { every: 3 * HOUR }, { pattern: '0 * * * *' }, { pattern: '30 */2 * * *', tz: 'Asia/Tokyo' });
  return { name, repeat: { ...rhythm, ...random.maybe(0.3, { limit: 3 }), ...random.maybe(0.3, { endDate: START + 100 * HOUR }) }, jobId: random.pick('own', undefined) };
}

const CALLS = {
  add: async (queue, { name, repeat, jobId }) => (await queue.add(name, { name }, { repeat, jobId, attempts: 2 })).repeatJobKey,
  remove: (queue, { name, repeat, jobId }) => queue.removeRepeatable(name, repeat, jobId),
  count: (queue) => queue.count(),
};

/** Completes all jobs that are due. */
async function runDue(worker) {
  const runs = [];
  for (let job; (job = await worker.getNextJob('token', { block: false })); ) {
    runs.push(JSON.stringify([job.name, job.data, job.opts.attempts, job.opts.repeat.count, job.id.split(':').at(-1)]));
    await job.moveToCompleted(null, 'token', false);
  }
  return runs.sort();
}

/** All that one side shows for a seed. */
async function play({ library, connection }, seed) {
  const [random, name, realNow, seen] = [new Random(seed), randomUUID(), Date.now, []];
  const [queue, worker] = [new library.Queue(name, { connection }), new library.Worker(name, null, { connection })];
  const repeatables = ['a', 'b'].map((name) => repeatableOf(random, name));
  let now = START;
  Date.now = () => now;
  try {
    for (let step = 0; step < STEPS; step++) {
      now += random.pick(0, HOUR, 4 * HOUR) + 1000;
      const runs = await runDue(worker);
      const result = await CALLS[random.pick('add', 'add', 'remove', 'count')](queue, random.pick(...repeatables));
      seen.push({ seed, step, runs, result, listed: await queue.getRepeatableJobs() });
    }
    return seen;
  } finally {
    Date.now = realNow;
    await Promise.all([queue.close(), worker.close()]);
  }
}

for (const from of PACKAGES) {
  test(`${from}: repeatable jobs have the same keys, times and runs as on Redis`, async (t) => {
    const backends = await openBackends(url, from);
    t.after(() => backends.close());
    for (let seed = 0; seed < SEEDS; seed++) assert.deepEqual(await play(backends.steadfast, seed), await play(backends.redis, seed));
  });
}
