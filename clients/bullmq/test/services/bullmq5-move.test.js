'use strict';
// The same program with BullMQ 5, first on a real Redis, and after the copy on Steadfast.
const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { dirname, join } = require('node:path');
const { test } = require('node:test');
const { promisify } = require('node:util');
const { steadfast } = require('../..');
const { PACKAGES, runNext, sceneOf } = require('../bullmq5-support');
const { loadAdapted } = require('../differential/libraries');
const { url } = require('../support');
const { RARELY, both } = require('./copy-support');

const REPEATABLES = [
  ['cron', { pattern: RARELY, tz: 'Asia/Tokyo' }, 'own'],
  ['every', { every: 1e11 }],
  ['keyed', { every: 2e11, key: 'keyed' }],
];
const addAll = (queue) => Promise.all(REPEATABLES.map(([name, repeat, jobId]) => queue.add(name, { name }, { repeat, jobId, attempts: 3 })));

/** Runs the command in a project that only has this version of BullMQ. */
async function copyWith(t, from, { path }) {
  const project = mkdtempSync(join(tmpdir(), 'bullmq5-'));
  t.after(() => rmSync(project, { recursive: true }));
  cpSync(join(__dirname, '../../src'), join(project, 'src'), { recursive: true });
  mkdirSync(join(project, 'node_modules'));
  for (const [name, source] of Object.entries({ bullmq: from, ioredis: 'ioredis', ws: 'ws' })) {
    symlinkSync(dirname(require.resolve(`${source}/package.json`)), join(project, 'node_modules', name));
  }
  await promisify(execFile)(process.execPath, [join(project, 'src/copy-command.js'), '--redis', path, '--url', url]);
}

for (const from of PACKAGES) {
  const [onRedis, adapted] = [require(from), loadAdapted(from, steadfast({ url }))];

  /** `fill` gets the queue on Redis. */
  async function prepare(t, fill) {
    const { name, connection } = await both(t);
    const old = new onRedis.Queue(name, { connection });
    const before = await fill(old).finally(() => old.close());
    return { ...sceneOf(t, adapted, name), before, copy: () => copyWith(t, from, connection) };
  }

  for (const start of ['before', 'after', 'never']) {
    test(`${from}: repeatable jobs keep their keys and times, and go on (added again: ${start})`, async (t) => {
      const { queue, worker, before, copy } = await prepare(t, (old) => addAll(old).then(() => old.getRepeatableJobs()));
      if (start === 'before') await addAll(queue);
      await copy();
      if (start === 'after') await addAll(queue);
      assert.deepEqual([await queue.getRepeatableJobs(), await queue.count()], [before, 3]);
      const byHand = worker();
      await queue.promoteJobs();
      for (let left = REPEATABLES.length; left > 0; left--) {
        const { name, data, opts } = await byHand.getNextJob('token');
        assert.deepEqual([data, opts.attempts, await queue.count()], [{ name }, 3, 3]);
        assert.equal(opts.repeat.jobId, name === 'cron' ? 'own' : undefined);
      }
      for (const repeatable of REPEATABLES) assert.equal(await queue.removeRepeatable(...repeatable), true);
      assert.equal(await queue.count(), 0);
    });
  }

  test(`${from}: a job keeps its options, and a repeatable job stays beside one with another job id`, async (t) => {
    const repeat = (queue, jobId) => queue.add('sync', {}, { repeat: { pattern: RARELY }, jobId });
    const options = { jobId: 'own', attempts: 3, backoff: 5, keepLogs: 2, removeOnFail: 4 };
    const { queue, worker, before, copy } = await prepare(t, (old) => repeat(old, 'ada').then(() => old.add('job', {}, options)));
    await repeat(queue, 'grace');
    await copy();
    assert.equal((await queue.getRepeatableJobs()).length, 2);
    assert.deepEqual((await runNext(queue, worker())).opts, before.opts);
  });

  if (!onRedis.Queue.prototype.upsertJobScheduler) continue;
  test(`${from}: a scheduler keeps its time`, async (t) => {
    const startDate = Date.now() + 1e7;
    const upsert = (queue) => queue.upsertJobScheduler('poll', { every: 1e6, startDate });
    const { queue, copy } = await prepare(t, upsert);
    const times = async () => (await queue.getJobSchedulers()).map(({ next }) => next);
    await copy();
    assert.deepEqual(await times(), [startDate]);
    await upsert(queue);
    assert.deepEqual([await times(), await queue.count()], [[startDate], 1]);
  });
}
