'use strict';
// A load for tests that kill servers. It prints a line for each 100 jobs that it has added, and kills workers meanwhile. When its
// input ends, it waits for all jobs, and fails if one was lost, added or completed twice, or run out of order.
//
//   node load.js URL
const assert = require('node:assert/strict');
const { fork } = require('node:child_process');
const { Queue, Worker, setDefaultBackendFactory } = require('bullmq');
const { steadfast } = require('..');
const { eventually } = require('./support');

const [url, role] = process.argv.slice(2);
setDefaultBackendFactory(steadfast({ url, timeoutMs: 120_000 }));
// With their tags, they are in different shards.
const ORDERED = ['{a}', '{b}', '{c}', '{d}', '{e}', '{f}'];
const SHARED = 'shared';
const quiet = (it) => it.on('error', (error) => console.error(error.message));
const shortLocks = { connection: {}, concurrency: 5, lockDuration: 1000, stalledInterval: 200, maxStalledCount: 1000 };

/** A worker that dies with jobs in its hands. */
function victim() {
  let count = 0;
  process.on('disconnect', process.exit);
  quiet(new Worker(SHARED, async () => ++count === 20 && process.kill(process.pid, 'SIGKILL'), shortLocks));
}

async function completions(queue) {
  const ids = [];
  for (let page = { lastId: '0' }; (page = await queue.getBackend().call('events', { after: page.lastId })).events.length > 0; ) {
    ids.push(...page.events.filter(({ event }) => event === 'completed').map(({ jobId }) => Number(jobId)));
  }
  return ids;
}

async function main() {
  let [isAdding, total, child] = [true, 0];
  process.stdin.on('end', () => (isAdding = false)).resume();
  const startVictim = () => (child = fork(__filename, [url, 'victim']).on('exit', () => isAdding && startVictim()));
  startVictim();
  const run = async (name) => {
    const queue = quiet(new Queue(name, { connection: {}, streams: { events: { maxLen: 1e9 } } }));
    const [ran, added] = [[], []];
    const options = name === SHARED ? shortLocks : { connection: {}, lockDuration: 600_000 };
    const worker = quiet(new Worker(name, async (job) => void ran.push(job.data), options));
    while (isAdding) {
      const numbers = Array.from({ length: name === SHARED ? 10 : 2 }, (_, index) => added.length + index + 1);
      const jobs = await Promise.all(numbers.map((number) => queue.add('job', number)));
      assert.deepEqual(jobs.map((job) => Number(job.id)), numbers);
      added.push(...numbers);
      for (const _ of numbers) if (++total % 100 === 0) console.log(total);
    }
    await eventually(async () => (await queue.getCompletedCount()) === added.length, 'all jobs', 600_000);
    assert.deepEqual((await completions(queue)).sort((one, other) => one - other), added);
    if (name !== SHARED) assert.deepEqual(ran, added);
    await Promise.all([worker.close(), queue.close()]);
  };
  await Promise.all([...ORDERED, SHARED].map(run));
  child.kill('SIGKILL');
}

role === 'victim' ? victim() : main();
