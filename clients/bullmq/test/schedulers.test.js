'use strict';
// BullMQ's workers advance their schedulers, whatever a person does with them on the server.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { eventually, next, scene, url } = require('./support');

const change = (queue, fields) => fetch(`${url}/jobs/v1/default/${queue}/changeScheduler`, { method: 'POST', body: JSON.stringify({ id: 's', ...fields }) });

test('a manual run has the template of its scheduler, which stays as it is', async (t) => {
  const { name, queue, worker } = scene(t);
  await queue.upsertJobScheduler('s', { pattern: '0 0 29 2 *' }, { name: 'dump', data: { all: true }, opts: { attempts: 3 } });
  const before = await queue.getJobSchedulers();
  await change(name, { run: true });
  const [job] = await next(worker(async () => {}), 'completed');
  assert.deepEqual([job.name, job.data, job.opts.attempts], ['dump', { all: true }, 3]);
  assert.deepEqual(await queue.getJobSchedulers(), before);
});

test('a pause outlasts an upsert, and the scheduler goes on after it', async (t) => {
  const { name, queue, worker } = scene(t);
  const upsert = () => queue.upsertJobScheduler('s', { every: 50, limit: 3 });
  await upsert();
  await change(name, { paused: true });
  await upsert();
  assert.equal(await worker(null).getNextJob('token', { block: false }), undefined);
  await change(name, { paused: false });
  worker(async () => {});
  await eventually(async () => (await queue.getCompletedCount()) === 3);
});
