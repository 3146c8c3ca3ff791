'use strict';
// What old programs do to jobs in Redis after these were copied.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { RARELY, both, finish, names } = require('./copy-support');

for (const version of ['v6', 'v5']) {
  test(`${version}: a copied job gives up its deduplication id in Redis, but a throttle lasts`, async (t) => {
    const { queue, worker, copy, [version]: library } = await both(t);
    const old = library.queue();
    const add = async (round) => {
      await old.add(`plain ${round}`, {}, { deduplication: { id: 'plain' } });
      await old.add(`throttled ${round}`, {}, { deduplication: { id: 'throttled', ttl: 1e8 } });
      await old.add(`debounced ${round}`, {}, { delay: 1e8, deduplication: { id: 'debounced', ttl: 1e8, replace: true } });
    };
    await add(1);
    await copy();
    await finish(worker(null));
    await add(2);
    assert.deepEqual([(await copy()).problems, (await names(queue)).sort()], [[], ['debounced 1', 'debounced 2', 'plain 2', 'throttled 1']]);
  });

  test(`${version}: each run fails after a change of a copied job, until the operator has dealt with it`, async (t) => {
    const { redis, copy, command, [version]: library } = await both(t);
    const old = library.queue();
    const add = (jobId) => old.add('job', {}, { jobId, delay: 1e8 });
    await old.add('job', {}, { jobId: 'broken' });
    await finish(library.worker(), new Error('no'));
    for (const id of ['again', 'gone', 'moved', 'promoted', 'replaced', 'untouched']) await add(id);
    assert.deepEqual((await copy({ finished: true })).problems, []);
    await add('again');
    await Promise.all([old.remove('gone'), old.remove('replaced')]);
    await add('replaced');
    await (await old.getJob('moved')).changeDelay(1);
    await (await old.getJob('promoted')).promote();
    await (await old.getJob('broken')).retry();
    const { problems } = await copy({ dryRun: true });
    const wanted = [':moved got another time', ':promoted got another time', ':again; add it', ':gone was removed', ':replaced was removed', ':broken was retried'];
    assert.deepEqual(problems.map((problem) => wanted.find((it) => problem.includes(it))), wanted);
    assert.deepEqual((await copy()).problems, problems);
    const { code, said } = await command();
    assert.deepEqual([code, problems.filter((problem) => !said.includes(problem))], [1, []]);
    await redis.del(/delete the key (\S+)/.exec(said)[1]);
    assert.deepEqual((await copy()).problems, []);
  });

  test(`${version}: what happens to a job before it is copied is no problem, and neither are trimmed events`, async (t) => {
    const { name, queue, redis, copy, [version]: library } = await both(t);
    const old = library.queue();
    const add = (jobId) => old.add(jobId, {}, { jobId, delay: 1e8 });
    await add('first');
    await old.upsertJobScheduler('due', { every: 1e8 });
    await copy();
    for (const id of ['second', 'second', 'cancelled']) await add(id);
    await (await old.getJob('second')).changeDelay(1e7);
    await old.remove('cancelled');
    assert.deepEqual((await copy()).problems, []);
    await add('third');
    await old.upsertJobScheduler('yearly', { pattern: RARELY });
    await library.flows().add({ name: 'parent', queueName: name, children: [{ name: 'child', queueName: name }] });
    await redis.xtrim(old.toKey('events'), 'MAXLEN', 1);
    assert.deepEqual([(await copy()).problems, await queue.count()], [[], 8]);
  });
}

test('a dropped add is found behind many events, and suspected when they are trimmed', async (t) => {
  const { redis, v6, copy } = await both(t);
  const old = v6.queue();
  await old.add('job', {}, { jobId: 'own' });
  await copy();
  await Promise.all(Array.from({ length: 1100 }, () => redis.xadd(old.toKey('events'), '*', 'event', 'drained')));
  await old.add('job', {}, { jobId: 'own' });
  assert.match((await copy({ dryRun: true })).problems.join(), /^Redis has dropped a new job/);
  await redis.xtrim(old.toKey('events'), 'MAXLEN', 0);
  assert.match((await copy()).problems.join(), /^Redis may have dropped new jobs/);
});

test('Bull has no events, but its changes are found, too', async (t) => {
  const { bull, copy } = await both(t);
  const old = bull();
  const add = () => Promise.all([old.add({}, { jobId: 'own' }), old.add({}, { debounce: { id: 'd' } })]);
  const [, debounced] = await add();
  await copy();
  await old.add({}, { debounce: { id: 'd' } });
  const { jobs, problems } = await copy();
  assert.deepEqual([jobs, problems], [1, []]);
  await add();
  assert.match((await copy()).problems.join(), /^Redis may have dropped new jobs/);
  await debounced.remove();
  assert.match((await copy()).problems.join(), /was removed in Redis/);
});

test('a job that `keepLastIfActive` has kept follows a job that an earlier run has copied', async (t) => {
  const { queue, redis, v6, copy } = await both(t);
  const old = v6.queue();
  const add = (name) => old.add(name, {}, { deduplication: { id: 'x', keepLastIfActive: true } });
  const { id } = await add('dead');
  await v6.worker().getNextJob('token');
  await add('kept');
  await redis.del(old.toKey(`${id}:lock`));
  await redis.rename(old.toKey('dn:x'), 'hidden');
  await copy();
  await redis.rename('hidden', old.toKey('dn:x'));
  assert.deepEqual([(await copy()).problems, await names(queue)], [[], ['dead', 'kept']]);
});

for (const version of ['v6', 'v5']) {
  test(`${version}: a resumed queue runs no copied job, until the move is undone`, async (t) => {
    const { queue, copy, command, [version]: library } = await both(t);
    const [old, worker] = [library.queue(), library.worker()];
    await Promise.all([old.add('copied', {}), old.setGlobalConcurrency(3)]);
    await copy();
    await old.resume();
    assert.equal(await worker.getNextJob('token', { block: false }), undefined);
    assert.match((await command('--undo')).said, /would run on both sides/);
    await queue.obliterate();
    await copy({ again: true });
    assert.equal(await queue.getGlobalConcurrency(), 3);
    await queue.obliterate();
    assert.equal((await command('--undo')).code, 0);
    await old.resume();
    assert.match((await command('--undo')).said, /nothing to undo/);
    assert.deepEqual([(await finish(worker)).name, await old.getGlobalConcurrency()], ['copied', 3]);
  });
}

test('a resumed queue of Bull runs only new jobs, until the move is undone', async (t) => {
  const { queue, redis, bull, copy, command } = await both(t);
  const old = bull();
  await old.addBulk([...Array.from({ length: 600 }, () => ({ data: {} })), { data: {}, opts: { delay: 1e8 } }]);
  const places = () => Promise.all([redis.lrange(old.toKey('wait'), 0, -1), redis.zrange(old.toKey('delayed'), 0, -1, 'WITHSCORES')]);
  const before = await places();
  await copy();
  await old.resume();
  await old.add('new', {});
  const job = await old.getNextJob();
  await job.moveToCompleted(1, true, true);
  const [waiting, [, score]] = await places();
  assert.deepEqual([job.name, waiting, Number(score), (await old.getDelayed()).length, (await copy()).problems], ['new', [], 1e18, 1, []]);
  await queue.obliterate();
  assert.deepEqual([(await copy({ again: true })).jobs, await queue.getDelayedCount()], [601, 1]);
  assert.equal((await command('--undo', '--force')).code, 0);
  await old.resume();
  assert.deepEqual(await places(), before);
});

test('new data, a new priority and a run in Redis are found', async (t) => {
  const { v6, copy } = await both(t);
  const old = v6.queue();
  const [, data, priority] = await old.addBulk(['ran', 'data', 'urgent', 'same'].map((jobId) => ({ name: 'job', opts: { jobId } })));
  await copy();
  await Promise.all([data.updateData({ to: 'ada' }), priority.changePriority({ priority: 2 }), old.removeGlobalConcurrency(), old.resume()]);
  await finish(v6.worker());
  const wanted = [':data got other data', ':urgent got other data', ':ran has run in Redis'];
  assert.deepEqual((await copy()).problems.map((problem) => wanted.find((it) => problem.includes(it))), wanted);
});
