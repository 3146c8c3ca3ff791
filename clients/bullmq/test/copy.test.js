'use strict';
// The command that copies jobs from a real Redis.
const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { test } = require('node:test');
const { promisify } = require('node:util');
const { FlowProducer, Queue, Worker } = require('bullmq');
const { scene, startRedis, url } = require('./support');

async function both(t) {
  const [redis, ours] = [await startRedis(), scene(t)];
  const options = { connection: { path: redis.path } };
  const [old, flows, worker] = [new Queue(ours.name, options), new FlowProducer(options), new Worker(ours.name, null, options)];
  t.after(() => Promise.all([old, flows, worker].map((it) => it.close(true))).then(redis.stop));
  const command = [require.resolve('../src/copy-command'), '--redis', redis.path, '--url', url];
  const addFlow = () => flows.add({ name: 'parent', queueName: ours.name, children: ['c', 'd'].map((name) => ({ name, queueName: ours.name, opts: { jobId: name } })) });
  return { ...ours, old, oldWorker: worker, addFlow, copy: async () => (await promisify(execFile)(process.execPath, command)).stdout };
}

test('jobs keep their order, times and children, and a second run only copies new ones', async (t) => {
  const { queue, old, addFlow, copy } = await both(t);
  await old.addBulk([{ name: 'b', data: { x: 1 } }, { name: 'a', opts: { lifo: true } }, { name: 'e', opts: { priority: 3, attempts: 2 } }]);
  const delayed = await old.add('late', {}, { delay: 1e8 });
  await old.upsertJobScheduler('yearly', { pattern: '0 0 1 1 *' }, { data: { y: 1 } });
  await addFlow();
  assert.match(await copy(), /Copied 7 jobs and 1 schedulers/);
  const jobs = await queue.getJobs(['waiting', 'prioritized', 'waiting-children'], 0, -1, true);
  assert.deepEqual(jobs.map((job) => job.name), ['a', 'b', 'c', 'd', 'e', 'parent']);
  assert.deepEqual([jobs[1].data, jobs[4].opts.attempts, (await jobs[5].getDependenciesCount()).unprocessed], [{ x: 1 }, 2, 2]);
  assert.equal((await queue.getBackend().job(`redis-${delayed.id}`)).dueAt, delayed.timestamp + 1e8);
  assert.deepEqual(await queue.getJobSchedulers(), await old.getJobSchedulers());
  await queue.drain();
  await old.add('new', {});
  assert.match(await copy(), /Copied 1 jobs and 0 schedulers/);
  assert.ok(await old.isPaused());
});

test('it changes nothing while a flow is half done', async (t) => {
  const { queue, old, oldWorker, addFlow, copy } = await both(t);
  await addFlow();
  await (await oldWorker.getNextJob('token')).moveToCompleted(1, 'token', false);
  await assert.rejects(copy(), /has begun, so it must end in Redis/);
  assert.deepEqual([await old.isPaused(), await queue.count()], [false, 0]);
});
