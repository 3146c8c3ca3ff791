'use strict';
// Workers pause, resume and close at random moments. STOPS_FIRST_SEED and STOPS_SEEDS choose the seeds.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { register } = require('../..');
const { PACKAGES, sceneOf } = require('../bullmq5-support');
const { opener } = require('../bull-support');
const { Random } = require('../differential/random');
const { eventually } = require('../support');
const { startUnevenProxy } = require('./uneven-proxy');

const FIRST_SEED = Number(process.env.STOPS_FIRST_SEED ?? 1);
const SEEDS = Number(process.env.STOPS_SEEDS ?? 50);
const ROUNDS = 4;
/** A job that a worker leaves behind does not come back during the test. */
const SETTINGS = { lockDuration: 3_600_000, drainDelay: 60 };

function onBullMq(t, from) {
  const { queue, worker } = sceneOf(t, require(from));
  return { queue, start: (handle, concurrency, onError) => worker(handle, { ...SETTINGS, concurrency }).on('error', onError) };
}

function onBull(t) {
  const open = opener(t);
  function start(handle, concurrency, onError) {
    const queue = open({ settings: SETTINGS }).on('error', onError);
    queue.process('job', concurrency, handle);
    return { pause: () => queue.pause(true), resume: () => queue.resume(true), close: () => queue.close() };
  }
  return { queue: open(), start };
}

async function play({ queue, start }, random) {
  const expected = [];
  const ran = [];
  const errors = [];
  const onError = (error) => errors.push(error);
  async function add() {
    const attempts = Array.from({ length: random.pick(1, 3, 20) }, () => random.pick(1, 1, 1, 2));
    const jobs = await queue.addBulk(attempts.map((attempts) => ({ name: 'job', data: {}, opts: { attempts } })));
    expected.push(...jobs.flatMap(({ id }, index) => Array(attempts[index]).fill(id)));
  }
  async function handle(job) {
    ran.push(job.id);
    if (random.chance(0.3)) await sleep(random.below(8));
    if (job.attemptsMade + 1 < job.opts.attempts) throw new Error('once more');
  }
  /** Stops a worker at some moment while jobs arrive. */
  async function stop(worker, how) {
    await Promise.all([sleep(random.below(30)).then(add), sleep(random.below(60)).then(() => worker[how]())]);
  }

  for (let round = 0; round < ROUNDS; round++) {
    const worker = start(handle, random.pick(1, 2, 5, 10), onError);
    while (random.chance(0.5)) {
      await stop(worker, 'pause');
      await eventually(async () => (await queue.getActiveCount()) === 0, 'the jobs of a paused worker');
      await worker.resume();
    }
    await stop(worker, 'close');
    // The program may end now, so its jobs must be back already.
    assert.equal(await queue.getActiveCount(), 0, 'a closed worker holds jobs');
  }
  start(handle, 10, onError);
  await eventually(async () => (await queue.getCompletedCount()) === new Set(expected).size);
  assert.deepEqual(ran.sort(), expected.sort());
  assert.deepEqual(errors, []);
}

for (const from of [...PACKAGES, 'bullmq', 'bull']) {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    test(`${from}, seed ${seed}: a worker that has stopped holds no job, and each attempt runs once`, { timeout: 120_000 }, async (t) => {
      const gaps = new Random(`gaps ${seed}`);
      register({ url: await startUnevenProxy(t, () => gaps.pick(0, 0, 0, 1, 5)) });
      await play(from === 'bull' ? onBull(t) : onBullMq(t, from), new Random(seed));
    });
  }
}
