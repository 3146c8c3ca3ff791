'use strict';
// The same calls of Bull, first on Redis, and after the copy on Steadfast.
const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { randomUUID } = require('node:crypto');
const { test } = require('node:test');
const { promisify } = require('node:util');
const { RARELY, opener, startProgram } = require('../bull-support');
const { eventually, next, startRedis, url } = require('../support');

/** Runs the source of `fill` with a queue on Redis, and copies that. Returns the result, and the queue on Steadfast. */
async function moved(t, fill, argument) {
  const [redis, name] = [await startRedis(), `mail:${randomUUID()}`];
  t.after(redis.stop);
  const source = `const queue = require('bull')('${name}', { redis: { path: '${redis.path}' } });
    (${fill})(queue, ${JSON.stringify(argument)}).then((result) => console.log(JSON.stringify(result))).then(() => queue.close());`;
  const { code, said } = await startProgram(t, source, { flags: [] }).ended;
  assert.equal(code, 0, said);
  await promisify(execFile)(process.execPath, [require.resolve('../../src/copy-command'), '--redis', redis.path, '--url', url, '--finished']);
  return [JSON.parse(said), opener(t, name)()];
}

test('jobs keep their own ids, their options, attempts and order', async (t) => {
  const [before, queue] = await moved(t, async (old) => {
    await old.add({}, { jobId: 'done', attempts: 2 });
    await (await old.getNextJob()).moveToFailed(new Error('once'));
    await (await old.getNextJob()).moveToCompleted('result');
    await old.add({ a: 1 }, { jobId: 42, timeout: 1e6, attempts: 3, backoff: { type: 'exponential', delay: 5 }, removeOnFail: 3 });
    await old.add('urgent', {}, { jobId: 'x:y', priority: 5, debounce: { id: 'd' } });
    await old.add({}, { jobId: 'later', delay: 1e8 });
    return old.getJobs();
  });
  assert.deepEqual(JSON.parse(JSON.stringify(await queue.getJobs())), before);
  await queue.addBulk([{ opts: { jobId: 42 } }, { opts: { debounce: { id: 'd' } } }, { opts: { jobId: 'last' } }, { opts: { jobId: 'first', priority: 1 } }]);
  queue.process('*', async () => {});
  assert.deepEqual((await next(queue, 'completed', 4)).map(({ id }) => id), ['first', 'x:y', '42', 'last']);
});

async function addRepeatables(queue, all) {
  for (const [name, options] of all) await queue.add(name, { name }, options);
  return (await queue.getRepeatableJobs()).sort((one, other) => one.key.localeCompare(other.key));
}

for (const addsAgain of [false, true]) {
  test(`repeatable jobs keep their keys and go on, if the program ${addsAgain ? 'adds' : 'does not add'} them again`, async (t) => {
    const all = [
      ['a:b', { repeat: { cron: RARELY, tz: 'Asia/Tokyo', endDate: '2190-01-01' }, jobId: 'x:y', timeout: 1e6 }],
      ['plain', { repeat: { cron: RARELY, limit: 5 } }],
      ['interval', { repeat: { every: 1e10 }, jobId: 7 }],
    ];
    const [before, queue] = await moved(t, addRepeatables, all);
    assert.equal(JSON.stringify(await addRepeatables(queue, addsAgain ? all : [])), JSON.stringify(before));
    queue.process('*', async () => {});
    for (const round of [1, 2]) {
      const jobs = await queue.getDelayed();
      assert.deepEqual(jobs.map(({ opts }) => opts.repeat.key).sort(), before.map(({ key }) => key));
      assert.equal(jobs.find(({ data }) => data.name === 'a:b').opts.timeout, 1e6);
      await Promise.all(jobs.map((job) => job.promote()));
      await eventually(async () => (await queue.getCompletedCount()) === 3 * round);
    }
    for (const [name, { repeat, jobId }] of all) await queue.removeRepeatable(name, { ...repeat, jobId });
    assert.deepEqual([await queue.count(), await queue.getRepeatableJobs()], [0, []]);
  });
}

test('a repeatable job that is due during the move goes on', async (t) => {
  const all = [['often', { repeat: { every: 50 } }]];
  const [, queue] = await moved(t, addRepeatables, all);
  await addRepeatables(queue, all);
  queue.process('often', async () => {});
  await next(queue, 'completed', 4);
  await queue.pause(true);
  await eventually(async () => (await queue.getActiveCount()) === 0);
  assert.deepEqual([await queue.getRepeatableCount(), await queue.getDelayedCount()], [1, 1]);
});
