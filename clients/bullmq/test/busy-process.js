'use strict';
// A process with an idle worker for the queue NAME, for idle.test.js. It tells its parent what happens.
//
//   node busy-process.js URL NAME LOCK_MS CONCURRENCY [wrapped]
const { existsSync } = require('node:fs');
const { Worker, setDefaultBackendFactory } = require('bullmq');
const { steadfast } = require('..');

const [url, name, lockMs, concurrency, wrapped] = process.argv.slice(2);
const factory = steadfast({ url });
setDefaultBackendFactory(wrapped ? (name, options) => factory(name, options) : factory);

function blockUntil(file) {
  process.send('blocks');
  while (!existsSync(file)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
}

const gathered = [];

async function handle({ name, data }) {
  if (name === 'kills') process.kill(process.pid, 'SIGKILL');
  process.send(`ran ${name}`);
  if (name === 'blocks') blockUntil(data);
  // By then, its report is on its way, and asks for the next job.
  if (name === 'blocks afterwards') process.nextTick(setImmediate, blockUntil, data);
  // These end together, so their reports get the next jobs together.
  if (name === 'gathers') await new Promise((resolve) => gathered.push(resolve) === Number(concurrency) && gathered.forEach((end) => end()));
}

const worker = new Worker(name, handle, { connection: {}, concurrency: Number(concurrency), lockDuration: Number(lockMs), maxStalledCount: 0, skipStalledCheck: true, drainDelay: 60 });
process.on('message', async ({ blockUntilFile, close }) => {
  if (blockUntilFile) blockUntil(blockUntilFile);
  if (close) await worker.close().then(() => process.disconnect());
});
worker.on('error', () => {}).on('drained', () => process.send('idle'));
