'use strict';
// Flows that are large, or have several tags. The engine's tests have their crashes, and their rules in detail.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { WaitingChildrenError } = require('bullmq');
const { numberOf } = require('../src/cursors');
const { eventually, next, scene } = require('./support');

const times = (length, make) => Array.from({ length }, (_, index) => make(index));
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);
const sumUp = async (job) => (job.name === 'leaf' ? job.data : sum(Object.values(await job.getChildrenValues())));
const total = async (...queues) => sum((await Promise.all(queues.map((queue) => queue.getJobCounts()))).flatMap(Object.values));

/** A scene with a second queue, which has another tag. */
function twoTags(t) {
  const made = scene(t);
  const far = `{far}${made.name}`;
  const flow = (children, opts) => ({ name: 'root', queueName: made.name, opts, children: children.map((child) => ({ name: 'leaf', queueName: far, ...child })) });
  return { ...made, far, farQueue: made.queueOf(far), flow };
}

test('a parent of many children runs once, with all their values, although workers begin at once', async (t) => {
  const { far, flow, flows, worker } = twoTags(t);
  worker(sumUp, { queue: far, concurrency: 50 });
  const completed = next(worker(sumUp), 'completed');
  await flows().add(flow(times(1500, () => ({ data: 1 }))));
  assert.equal((await completed)[0].returnvalue, 1500);
});

test('a deep flow changes its tag on each level', async (t) => {
  const { far, flows, name, worker } = twoTags(t);
  const chain = (depth) => (depth === 0 ? { name: 'leaf', queueName: far, data: 7 } : { name: 'node', queueName: depth % 2 ? name : far, children: [chain(depth - 1)] });
  const { job } = await flows().add(chain(21));
  worker(sumUp, { queue: far });
  const last = (await next(worker(sumUp), 'completed', 11)).at(-1);
  assert.deepEqual([last.id, last.returnvalue], [job.id, 7]);
});

test('addBulk takes many flows with different tags, and leaves out one whose parent is missing', async (t) => {
  const { farQueue, flow, flows, queue } = twoTags(t);
  const [producer, errors] = [flows(), []];
  producer.on('error', (error) => errors.push(error.message));
  const orphan = flow([{}], { parent: { id: 'gone', queue: farQueue.qualifiedName } });
  await producer.addBulk([...times(400, () => flow([{}, {}])), orphan]);
  assert.deepEqual([await queue.getWaitingChildrenCount(), await farQueue.getWaitingCount()], [400, 800]);
  assert.deepEqual(errors, [`Missing key for parent job ${farQueue.qualifiedName}:gone. addJob`]);
});

test('a large flow with an invalid job adds nothing', async (t) => {
  const { farQueue, flow, flows, queue } = twoTags(t);
  await assert.rejects(flows().add(flow([...times(1100, () => ({})), { name: 'x'.repeat(2000) }])), { code: 'too-large' });
  assert.equal(await total(queue, farQueue), 0);
});

test('a child with another tag fails its parent, and a retry of both completes them', async (t) => {
  const { far, flow, flows, worker } = twoTags(t);
  const { job, children } = await flows().add(flow([{ data: 3, opts: { failParentOnFailure: true } }]));
  const child = worker(async (job) => (job.attemptsMade === 0 ? assert.fail() : job.data), { queue: far });
  const parent = worker(sumUp);
  assert.equal((await next(parent, 'failed'))[0].failedReason, `child bull:${far}:${children[0].job.id} failed`);
  await Promise.all([next(child, 'completed'), children[0].job.retry()]);
  await eventually(async () => (await job.getDependenciesCount()).processed === 1);
  const [[completed]] = await Promise.all([next(parent, 'completed'), job.retry()]);
  assert.equal(completed.returnvalue, 3);
});

test('a running job adds children with another tag, and waits for them', async (t) => {
  const { far, farQueue, worker, queue } = twoTags(t);
  const handle = async (job, token) => {
    if (job.attemptsStarted > 1) return sumUp(job);
    const opts = { parent: { id: job.id, queue: job.queueQualifiedName } };
    const added = [await farQueue.add('leaf', 1, opts), ...(await farQueue.addBulk(times(2, () => ({ name: 'leaf', data: 2, opts }))))];
    assert.deepEqual(added.map(({ id }) => id), ['1', '2', '3']);
    assert.ok(await job.moveToWaitingChildren(token));
    worker(sumUp, { queue: far });
    throw new WaitingChildrenError();
  };
  await queue.add('root');
  assert.equal((await next(worker(handle), 'completed'))[0].returnvalue, 5);
  await assert.rejects(farQueue.add('leaf', 1, { parent: { id: 'gone', queue: queue.qualifiedName } }), { code: -5 });
});

test('a large flow is removed completely, but not while a child runs', async (t) => {
  const { far, farQueue, flow, flows, queue, worker } = twoTags(t);
  const { job } = await flows().add(flow(times(1100, () => ({}))));
  const running = await worker(null, { queue: far }).getNextJob('token');
  assert.equal(await queue.remove(job.id), 0);
  assert.equal(await total(queue, farQueue), 1101);
  await running.moveToCompleted(1, 'token', false);
  await job.remove();
  assert.equal(await total(queue, farQueue), 0);
});

test('the error for a shared child names it and its second parent', async (t) => {
  const { far, flow, flows, name } = twoTags(t);
  for (const queueName of [name, far]) {
    const add = (jobId) => flows().add(flow([{ queueName, opts: { jobId: 'shared' } }], { jobId }));
    await add(`first${queueName.length}`);
    const message = `The parent job bull:${name}:second cannot be replaced. addJob (job shared exists, and has another parent)`;
    await assert.rejects(add('second'), { code: -7, message });
  }
});

test('a completed child that a new flow takes over gives both parents its result, and outlives the first', async (t) => {
  const { far, farQueue, flow, flows, worker } = twoTags(t);
  const add = async () => (await flows().add(flow([{ data: 3, opts: { jobId: 'shared' } }]))).job;
  const resultOf = (parent) => eventually(() => sumUp(parent));
  worker(sumUp, { queue: far });
  const first = await add();
  await resultOf(first);
  const second = await add();
  assert.deepEqual([await resultOf(second), await resultOf(first)], [3, 3]);
  await first.remove();
  const child = await farQueue.getJob('shared');
  assert.deepEqual([child.parent.id, child.attemptsStarted, await second.getState()], [second.id, 1, 'waiting']);
});

test('data and results of several megabytes pass, also to a parent with another tag', async (t) => {
  const { far, flow, flows, worker } = twoTags(t);
  await flows().add(flow([{ data: 'x'.repeat(5 << 20) }]));
  worker(async (job) => job.data, { queue: far, lockDuration: 3_600_000 });
  const [job] = await next(worker(async (job) => Object.values(await job.getChildrenValues())[0].length, { lockDuration: 3_600_000 }), 'completed');
  assert.equal(job.returnvalue, 5 << 20);
});

test('a child that is removed and added again counts once, with its last value', async (t) => {
  const { farQueue, far, flow, flows, worker } = twoTags(t);
  const { job } = await flows().add(flow([{ opts: { delay: 1e8 } }]));
  const manual = worker(null, { queue: far });
  for (const [jobId, value] of [['again', 1], ['other', 10], ['again', 100]]) {
    await farQueue.add('leaf', {}, { jobId, removeOnComplete: true, parent: { id: job.id, queue: job.queueQualifiedName } });
    await (await manual.getNextJob('token')).moveToCompleted(value, 'token', false);
  }
  await eventually(async () => (await job.getDependenciesCount()).unprocessed === 1);
  assert.deepEqual([(await job.getDependenciesCount()).processed, await sumUp(job)], [2, 110]);
});

for (const isKnown of [true, false]) {
  test(`pages leave no child out while others come and go, with cursors that the process ${isKnown ? 'knows' : 'has forgotten'}`, async (t) => {
    const { flow, flows, name, queue } = twoTags(t);
    const { job } = await flows().add(flow([...'abcdefg'].map((jobId) => ({ queueName: name, opts: { jobId } }))));
    const changes = [() => queue.add('leaf', {}, { jobId: 'h', parent: { id: job.id, queue: job.queueQualifiedName } }), () => queue.remove('a')];
    let [seen, cursor] = ['', 0];
    do {
      const page = await job.getDependencies({ unprocessed: { cursor, count: 2 } });
      [seen, cursor] = [seen + page.unprocessed.map((key) => key.at(-1)).join(''), page.nextUnprocessedCursor];
      await changes.shift()?.();
      if (!isKnown) times(1000, (index) => numberOf(name, index, seen));
    } while (cursor !== 0);
    assert.equal(seen, isKnown ? 'abcdefgh' : 'abcdbcdefgh');
  });
}
