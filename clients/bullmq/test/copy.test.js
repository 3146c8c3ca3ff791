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
  const copy = async (...queues) => (await promisify(execFile)(process.execPath, [...command, ...queues])).stdout;
  return { ...ours, old, flows, redis: await old.getBackend().client, oldWorker: worker, addFlow, copy };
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

test('it copies no job while a parent needs the results of its children, or a flow has another queue', async (t) => {
  const { name, queue, old, flows, oldWorker, addFlow, copy } = await both(t);
  await addFlow();
  for (const _ of 'cd') await (await oldWorker.getNextJob('token')).moveToCompleted(1, 'token', false);
  await old.addBulk(Array.from({ length: 150 }, () => ({ name: 'first', opts: { lifo: true } })));
  await assert.rejects(copy(), /has begun, so it must end in Redis/);
  for (const [above, below] of [[name, 'other'], ['other', name]]) {
    await old.obliterate();
    await flows.add({ name: 'parent', queueName: above, children: [{ name: 'child', queueName: below }] });
    await assert.rejects(copy(name), /copy its queue, too/);
  }
  assert.equal(await queue.count(), 0);
});

test('it copies jobs with the same deduplication id, children without a parent, and the paused list of BullMQ 5', async (t) => {
  const { queue, old, redis, addFlow, copy } = await both(t);
  for (const name of 'ab') {
    await old.add(name, {}, { deduplication: { id: 'x', ttl: 1e8 } });
    await old.removeDeduplicationKey('x');
  }
  await redis.rename(old.toKey('wait'), old.toKey('paused'));
  await (await addFlow()).job.remove({ removeChildren: false });
  await copy();
  assert.deepEqual((await queue.getJobs(['waiting'], 0, -1, true)).map((job) => job.name), [...'abcd']);
});

test('a scheduler loses neither a job that is due nor a retry, and keeps its rhythm and its limit', async (t) => {
  const { queue, old, oldWorker, copy } = await both(t);
  const EVERY = 1e8;
  await old.upsertJobScheduler('retried', { every: EVERY }, { opts: { attempts: 2, backoff: 1e7 } });
  await (await oldWorker.getNextJob('token')).moveToFailed(new Error('once'), 'token', false);
  await old.upsertJobScheduler('every', { every: EVERY, limit: 3 });
  await old.upsertJobScheduler('pattern', { pattern: '0 0 1 1 *', immediately: true });
  await old.upsertJobScheduler('last', { every: EVERY, limit: 1 });
  const { next } = await old.getJobScheduler('every');
  assert.match(await copy(), /Copied 4 jobs and 3 schedulers/);
  const plain = (await queue.getJobs(['waiting', 'delayed'])).filter((job) => !job.repeatJobKey);
  assert.deepEqual(plain.map((job) => job.name).sort(), ['every', 'last', 'pattern', 'retried']);
  const copied = await queue.getJobScheduler('every');
  assert.deepEqual([copied.next, copied.limit], [next + EVERY, 2]);
  assert.match(await copy(), /Copied 0 jobs and 0 schedulers/);
});

test('after a job was refused, a second run doubles no other', async (t) => {
  const { queue, old, copy } = await both(t);
  const [, large] = await old.addBulk([{ name: 'a' }, { name: 'large', data: 'x'.repeat(3e6) }, { name: 'b' }]);
  await assert.rejects(copy(), new RegExp(`${old.toKey(large.id)} is not copied`));
  assert.equal(await queue.count(), 2);
  await Promise.all([queue.drain(), large.remove()]);
  assert.match(await copy(), /Copied 0 jobs/);
});

test('a child that no parent brings along is copied by itself', async (t) => {
  const { name, queue, old, flows, oldWorker, copy } = await both(t);
  const children = [{ name: 'dropped', queueName: name, opts: { removeDependencyOnFailure: true } }, { name: 'pending', queueName: name }];
  const parent = (await flows.add({ name: 'parent', queueName: name, children })).job;
  const dropped = await oldWorker.getNextJob('token');
  await dropped.moveToFailed(new Error('once'), 'token', false);
  await dropped.retry();
  await copy();
  await old.add('late', {}, { parent: { id: parent.id, queue: parent.queueQualifiedName } });
  await copy();
  assert.deepEqual((await queue.getJobs(['waiting'])).map((job) => job.name).sort(), ['dropped', 'late', 'pending']);
});
