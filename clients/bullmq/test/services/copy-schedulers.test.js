'use strict';
// The move of schedulers and repeatable jobs from a real Redis.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { RARELY, both, finish, names } = require('./copy-support');
const { eventually } = require('../support');

const EVERY = 1e8;

test('a scheduler loses neither a job that is due nor a retry, and keeps its rhythm and its limit', async (t) => {
  const { queue, v6, copy } = await both(t);
  const old = v6.queue();
  await old.upsertJobScheduler('retried', { every: EVERY }, { opts: { attempts: 2, backoff: 1e7 } });
  await finish(v6.worker(), new Error('once'));
  await old.upsertJobScheduler('every', { every: EVERY, limit: 3 });
  await old.upsertJobScheduler('pattern', { pattern: RARELY, immediately: true });
  await old.upsertJobScheduler('last', { every: EVERY, limit: 1 });
  const { next } = await old.getJobScheduler('every');
  const first = await copy();
  assert.deepEqual([first.jobs, first.schedulers], [4, 3]);
  const plain = (await queue.getJobs(['waiting', 'delayed'])).filter((job) => !job.repeatJobKey);
  assert.deepEqual(plain.map((job) => job.name).sort(), ['every', 'last', 'pattern', 'retried']);
  const copied = await queue.getJobScheduler('every');
  assert.deepEqual([copied.next, copied.limit], [next + EVERY, 2]);
  const second = await copy();
  assert.deepEqual([second.jobs, second.schedulers], [0, 0]);
});

const REPEATABLES = {
  'BullMQ 5': ({ v5 }, repeat, options) => v5.queue().add('nightly', { customer: 7 }, { repeat, ...options }),
  Bull: ({ bull }, { pattern, ...repeat }, options) => bull().add('nightly', { customer: 7 }, { repeat: { cron: pattern, ...repeat }, ...options }),
};

for (const [library, add] of Object.entries(REPEATABLES)) {
  for (const repeat of [{ pattern: RARELY, tz: 'Asia/Tokyo' }, { every: 1e11 }]) {
    test(`${library}: each job of a repeatable with ${Object.keys(repeat)[0]} keeps its data and options, up to its limit`, async (t) => {
      const scene = await both(t);
      const { queue, worker, copy } = scene;
      const { opts } = await add(scene, { ...repeat, limit: 3 }, { attempts: 5, jobId: 'own' });
      assert.deepEqual([(await copy()).schedulers, (await queue.getJobSchedulers())[0].next], [1, opts.prevMillis]);
      const ours = worker(null);
      for (let count = 0; count < 3; count++) {
        await queue.promoteJobs();
        const job = await finish(ours);
        assert.deepEqual([job.name, job.data, job.opts.attempts], ['nightly', { customer: 7 }, 5]);
      }
      assert.equal(await queue.count(), 0);
    });
  }

  test(`${library}: a repeatable that has run in Redis keeps its data and options`, async (t) => {
    const scene = await both(t);
    const { queue, v5, bull, copy } = scene;
    await add(scene, { pattern: '* * * * * *' }, { attempts: 5 });
    await new Promise((resolve) => (library === 'Bull' ? bull().process('nightly', async () => resolve()) : v5.worker(async () => resolve())));
    const { said } = await copy();
    const [{ key, template }] = await queue.getJobSchedulers();
    assert.ok(said.includes(`The repeatable job "nightly" becomes the scheduler ${key}. The same program goes on with it.`), said);
    assert.deepEqual([template.data, template.opts.attempts], [{ customer: 7 }, 5]);
  });

  for (const isFirst of [true, false]) {
    test(`${library}: a scheduler of the program replaces the same repeatable, ${isFirst ? 'before' : 'after'} the first run`, async (t) => {
      const scene = await both(t);
      const { queue, copy } = scene;
      await add(scene, { pattern: RARELY });
      if (!isFirst) await copy();
      await queue.upsertJobScheduler('new', { pattern: RARELY }, { name: 'nightly', data: { customer: 7 } });
      await add(scene, { pattern: RARELY });
      await copy();
      assert.deepEqual([(await queue.getJobSchedulers()).map(({ key }) => key), await queue.count()], [['new'], 1]);
    });
  }
}

for (const version of ['v6', 'v5']) {
  test(`${version}: no time runs twice while old and new programs upsert at their starts`, async (t) => {
    const { queue, worker, copy, [version]: library } = await both(t);
    const [old, ids] = [library.queue(), []];
    const upsert = (queue) => queue.upsertJobScheduler('tick', { pattern: '* * * * * *' });
    const handle = async (job) => void ids.push(job.id);
    const runsAgain = (count = ids.length) => eventually(() => ids.length > count);
    await upsert(old);
    library.worker(handle);
    await runsAgain();
    await copy();
    worker(handle, { removeOnComplete: { count: 0 } });
    await upsert(queue);
    await upsert(old);
    await runsAgain();
    await runsAgain();
    await copy();
    assert.equal(await old.count(), 0);
    await old.resume();
    await runsAgain();
    assert.deepEqual(ids, [...new Set(ids)]);
  });
}

test('a scheduler that the program has upserted stays as it is, and still runs a time that Redis has missed', async (t) => {
  const { queue, v6, copy } = await both(t);
  await v6.queue().upsertJobScheduler('report', { pattern: RARELY, immediately: true }, { name: 'missed' });
  await v6.queue().upsertJobScheduler('poll', { every: EVERY }, { name: 'covered' });
  await queue.upsertJobScheduler('report', { pattern: RARELY }, { name: 'report' });
  await queue.upsertJobScheduler('poll', { every: EVERY }, { name: 'poll' });
  assert.match((await copy()).said, /other versions of these schedulers/);
  assert.deepEqual((await names(queue)).sort(), ['missed', 'poll', 'report']);
});

test('a scheduler that the program has removed does not come back, and one that has stopped is named', async (t) => {
  const { queue, v6, copy } = await both(t);
  const old = v6.queue();
  await old.upsertJobScheduler('ended', { every: EVERY, limit: 1 });
  await finish(v6.worker());
  await old.upsertJobScheduler('removed', { pattern: RARELY });
  assert.match((await copy()).said, /have stopped in Redis, and are not copied \(ended\)/);
  await queue.removeJobScheduler('removed');
  await old.upsertJobScheduler('removed', { pattern: RARELY });
  assert.match((await copy()).said, /not copied again \(removed\)/);
  assert.equal(await queue.count(), 0);
});

test("a pattern for the program's own strategy keeps its next time", async (t) => {
  const { name, queue, v6, copy } = await both(t);
  await v6.queue(name, { settings: { repeatStrategy: () => 4e12 } }).upsertJobScheduler('own', { pattern: 'RRULE:FREQ=YEARLY' });
  assert.match((await copy()).said, /need a `repeatStrategy`/);
  assert.equal((await queue.getJobScheduler('own')).next, 4e12);
});
