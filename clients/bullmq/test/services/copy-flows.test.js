'use strict';
// The copy of flows from a real Redis.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { steadfast } = require('../..');
const { both, finish, names } = require('./copy-support');
const { next, url } = require('../support');

/** Makes the jobs of a flow, whose ids are their names. */
const jobsIn = (queueName) => (name, opts, ...children) => ({ name, queueName, opts: { jobId: name, ...opts }, ...(children.length > 0 && { children }) });

for (const version of ['v6', 'v5']) {
  test(`${version}: a flow that is half done goes on with the results and errors that it has`, async (t) => {
    const { name, queue, worker, copy, [version]: library } = await both(t);
    const job = jobsIn(name);
    const children = [job('kept'), job('a:removed:child', { removeOnComplete: true }), job('ignored', { ignoreDependencyOnFailure: true }), job('order:17:pay')];
    await library.flows().add(job('order:17:all', {}, ...children));
    const old = library.worker();
    for (const outcome of [1, { two: 2 }, new Error('no')]) await finish(old, outcome);
    assert.deepEqual((await copy()).problems, []);
    assert.deepEqual(await names(queue, ['waiting']), ['order:17:pay']);
    const ours = worker(null);
    await finish(ours, 4);
    const parent = await ours.getNextJob('token');
    assert.deepEqual(await parent.getChildrenValues(), { [queue.toKey('kept')]: 1, [queue.toKey('a:removed:child')]: { two: 2 }, [queue.toKey('order:17:pay')]: 4 });
    assert.deepEqual([await parent.getIgnoredChildrenFailures(), await queue.getJob('a:removed:child')], [{ [queue.toKey('ignored')]: 'no' }, undefined]);
  });

  test(`${version}: dead flows are named and copied, and a retry of the child frees one`, async (t) => {
    const { name, queue, worker, copy, [version]: library } = await both(t);
    const [job, old] = [jobsIn(name), library.worker()];
    for (const id of 'ab') {
      await library.flows().add(job(`parent-${id}`, {}, job(id)));
      await finish(old, new Error('no'));
    }
    const { problems, said } = await copy();
    assert.deepEqual([problems, /child that has failed \(parent-a, parent-b\)/.test(said), await names(queue, ['waiting'])], [[], true, []]);
    await (await queue.getJob('a')).retry();
    await finish(worker(null));
    assert.deepEqual(await names(queue, ['waiting']), ['parent-a']);
  });
}

test('a parent whose children have ended runs with their results, or fails if one of them fails it', async (t) => {
  const { name, queue, worker, v6, copy } = await both(t);
  const [job, children] = [jobsIn(name), jobsIn(`${name}-children`)];
  await v6.flows().addBulk([job('ready', {}, children('done')), job('doomed', {}, children('bad', { failParentOnFailure: true }))]);
  const old = v6.worker(null, { queue: `${name}-children` });
  for (const outcome of ['result', new Error('no')]) await finish(old, outcome);
  // The queue of children that have ended is not needed.
  await copy({}, name);
  const ours = worker(async (parent) => Object.values(await parent.getChildrenValues()));
  const [[ready], [doomed]] = await Promise.all([next(ours, 'completed'), next(ours, 'failed')]);
  assert.deepEqual([ready.returnvalue, doomed.failedReason, await queue.count()], [['result'], `child bull:${name}-children:bad failed`, 0]);
});

test('a flow stays whole in Redis while one of its queues is not named, or one of its jobs is refused', async (t) => {
  const { name, queue, queueOf, v6, copy } = await both(t);
  const [job, other] = [jobsIn(name), jobsIn(`${name}-other`)];
  const many = [...'xy'].map((id) => ({ ...job(id), data: 'x'.repeat(300_000) }));
  await v6.flows().addBulk([job('up', {}, other('a')), other('down', {}, job('b')), job('long', {}, ...many, { ...job('c'), name: 'x'.repeat(1001) }), job('plain')]);
  const { problems } = await copy({ partial: true }, name);
  assert.deepEqual([problems.length, problems.filter((it) => it.includes(`add the queue ${name}-other to`)).length, await names(queue)], [3, 2, ['plain']]);
  assert.match((await copy()).problems.join(), /^the flow of \S+:long is not copied: `name`/);
  assert.deepEqual([await names(queue), await names(queueOf(`${name}-other`))], [['plain', 'b', 'up'], ['a', 'down']]);
});

test('a dry run names all queues that a flow lacks, and counts the jobs that stay', async (t) => {
  const { name, v6, command } = await both(t);
  await v6.flows().add(jobsIn(name)('top', {}, jobsIn('near')('a'), { ...jobsIn('far')('b'), prefix: 'other' }));
  const { code, said } = await command('--dry-run', name);
  assert.equal(code, 1);
  assert.match(said, /its 3 jobs can only move together, so add the queues (?=.*near)(?=.*far \(with --prefix other\))[^]* 3 jobs would stay in Redis/);
});

test('no run succeeds after the server has refused more jobs of a flow than it names', async (t) => {
  const { name, v6, copy } = await both(t);
  await v6.flows().add(jobsIn(name)('top', {}, jobsIn(`{far}${name}`)('child')));
  const refused = Array.from({ length: 100 }, (_, id) => ({ job: { queue: name, id: `job-${id}` }, refusal: { message: 'no' } }));
  const backend = (...args) => {
    const real = steadfast({ url })(...args);
    const call = real.call.bind(real);
    return Object.assign(real, { call: async (operation, ...rest) => ({ ...(await call(operation, ...rest)), ...(operation === 'flow' && { refused }) }) });
  };
  await copy({ backend });
  assert.match((await copy()).problems.join(), /a part of the flow of \S+:top is not copied: Steadfast has refused it/);
});

test('a child without a parent is a plain job, and a late child joins its parent', async (t) => {
  const { name, queue, v6, copy } = await both(t);
  const [job, flows] = [jobsIn(name), v6.flows()];
  await flows.add(job('parent', {}, job('dropped', { removeDependencyOnFailure: true }), job('pending')));
  await (await finish(v6.worker(), new Error('once'))).retry();
  await (await flows.add(job('removed', {}, job('orphan')))).job.remove({ removeChildren: false });
  await flows.add(job('gone', {}, job('first')));
  await copy();
  await (await queue.getJob('gone')).remove();
  for (const id of ['parent', 'gone']) await v6.queue().add(`late of ${id}`, {}, { parent: { id, queue: queue.qualifiedName } });
  await copy();
  assert.deepEqual((await names(queue, ['waiting'])).sort(), ['dropped', 'late of gone', 'late of parent', 'orphan', 'pending']);
  const { unprocessed } = await (await queue.getJob('parent')).getDependencies();
  assert.deepEqual(unprocessed.filter((key) => key !== queue.toKey('dropped')).length, 2);
});

test('a child is not lost below a parent that has failed in a queue that is not named', async (t) => {
  const { name, queue, v6, copy } = await both(t);
  const [job, other] = [jobsIn(name), jobsIn(`${name}-other`)];
  await v6.flows().add(job('top', { delay: 1e8 }, other('middle', { ignoreDependencyOnFailure: true }, job('bad', { failParentOnFailure: true }), job('left'))));
  await finish(v6.worker(), new Error('no'));
  await next(v6.worker(async () => {}, { queue: `${name}-other` }), 'failed');
  assert.deepEqual([(await copy({}, name)).problems, await names(queue)], [[], ['left', 'top']]);
});

test('a parent waits for all children of a large flow, also while workers run and across tags and prefixes', async (t) => {
  const { name, worker, v6, copy } = await both(t);
  const [job, far] = [jobsIn(name), (id) => ({ ...jobsIn(`{far}${name}`)(id), prefix: 'other' })];
  const children = Array.from({ length: 30 }, (_, index) => ({ ...(index % 10 === 0 ? far : job)(`child-${index}`), data: 'x'.repeat(50_000) }));
  await v6.flows().add(job('top', {}, job('middle', {}, ...children)));
  const handle = async (job) => Object.keys(await job.getChildrenValues()).length;
  worker(handle, { queue: `{far}${name}`, prefix: 'other' });
  const completed = next(worker(handle, { concurrency: 50 }), 'completed', 29);
  assert.deepEqual((await copy({ prefix: ['bull', 'other'] })).problems, []);
  assert.deepEqual((await completed).slice(-2).map((job) => [job.id, job.returnvalue]), [['middle', 30], ['top', 1]]);
});
