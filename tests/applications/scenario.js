'use strict';
// What happens to each application: work and a killed worker on Redis, the move, and the same work and kill on Steadfast.
const assert = require('node:assert/strict');
const { until } = require('../shared/node');

/** The pieces of work in one batch. */
const BATCH = 20;
/** Each worker gets these settings. With the default times, the jobs of a killed worker would wait for up to two minutes. */
const WORKER = { concurrency: 5, lockDuration: 20_000, stalledInterval: 5_000 };

async function submitBatch(app, kind, number = 0) {
  for (let index = 0; index < BATCH; index++) await app.submit(kind, number * BATCH + index);
}

/** When the queue is empty, no further run can come. */
async function untilWorked(app, kind, count) {
  await until(() => new Set(app.ledger.runsOf(kind)).size >= count, `${count} pieces of the work "${kind}"`);
  await until(async () => (await app.unfinishedJobs()) === 0, 'an empty queue');
}

/** Returns when the worker is full, and the rest of a batch waits. */
async function occupyWorker(app, kind) {
  app.ledger.hold(kind);
  await submitBatch(app, kind);
  await until(() => app.ledger.runsOf(kind).length >= WORKER.concurrency, 'a full worker');
}

async function workAndKill(app, backend) {
  await submitBatch(app, `steady-on-${backend}`);
  await untilWorked(app, `steady-on-${backend}`, BATCH);
  await app.checkFeatures();

  const kind = `killed-on-${backend}`;
  await occupyWorker(app, kind);
  await app.stop('worker', 'SIGKILL');
  app.ledger.release(kind);
  await app.start('worker');
  await untilWorked(app, kind, BATCH);
  await app.checkFeatures();
}

/** Follows docs/migrate/from-bullmq.md#the-steps. Batches come before, during and after the worker's stop, and during its new start. */
async function move(app) {
  await occupyWorker(app, 'moved');
  if (app.copyFlags.length > 0) await assert.rejects(app.copy('--dry-run'), { code: 1, stderr: new RegExp(app.queue.prefix) });
  await app.copy('--dry-run', ...app.copyFlags);
  const stopped = app.stop('worker');
  app.ledger.release('moved');
  await Promise.all([stopped, submitBatch(app, 'moved', 1)]);
  await submitBatch(app, 'moved', 2);
  // n8n's main process waits 30 seconds for the executions in the queue, and then gives up.
  await app.stop('main');

  const waiting = 3 * BATCH - app.ledger.runsOf('moved').length;
  const [summary, copied] = /^Copied (\d+) jobs.*/m.exec(await app.copy('--close', ...app.copyFlags));
  assert.ok(waiting >= BATCH && copied >= waiting, `${waiting} jobs have waited. ${summary}`);

  app.isMoved = true;
  await app.start('main');
  await Promise.all([app.start('worker'), submitBatch(app, 'moved', 3)]);
  await untilWorked(app, 'moved', 4 * BATCH);
  return summary;
}

function countEach(values) {
  const counts = {};
  for (const value of values) counts[value] = (counts[value] ?? 0) + 1;
  return counts;
}

/** For example, `{ 1: 15, 2: 5 }` says that 15 pieces of work have run once, and 5 twice. */
const tally = (app, kind) => countEach(Object.values(countEach(app.ledger.runsOf(kind))));

async function runAndMove(t, app) {
  await app.start('main');
  await app.start('worker');
  await workAndKill(app, 'redis');
  t.diagnostic(await move(app));
  await workAndKill(app, 'steadfast');
  await Promise.all([app.stop('worker'), app.stop('main')]);

  const on = (backend) => ({ steady: tally(app, `steady-on-${backend}`), killed: tally(app, `killed-on-${backend}`) });
  const counts = { redis: on('redis'), moved: tally(app, 'moved'), steadfast: on('steadfast') };
  t.diagnostic(JSON.stringify(counts));
  const killed = app.repeatsKilledWork ? { 1: BATCH - WORKER.concurrency, 2: WORKER.concurrency } : { 1: BATCH };
  const expected = { steady: { 1: BATCH }, killed };
  assert.deepEqual(counts, { redis: expected, moved: { 1: 4 * BATCH }, steadfast: expected });
  assert.deepEqual(app.linesWith(/NOT LOOPBACK|Refusal|STEADFAST_UNAVAILABLE/), []);
}

module.exports = { BATCH, WORKER, countEach, runAndMove };
