'use strict';
// The copy in the hands of an operator: dry runs, mistakes, and runs that are cut off.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { steadfast } = require('../..');
const { READ, SURVEY } = require('../../src/copy/scripts');
const { RARELY, both, finish, names } = require('./copy-support');
const { eventually, url } = require('../support');

/** How often Redis has been written to. */
const changes = async (redis) => /rdb_changes_since_last_save:(\d+)/.exec(await redis.info('persistence'))[1];

test('a dry run says what the copy does, and changes nothing', async (t) => {
  const { name, queue, redis, v5, bull, command } = await both(t);
  await v5.flows().add({ name: 'parent', queueName: name, children: [{ name: 'child', queueName: name }] });
  await v5.queue().add('nightly', {}, { repeat: { pattern: RARELY } });
  await v5.queue().upsertJobScheduler('due', { every: 1e8 });
  await bull(`${name}-bull`).add({});
  await queue.waitUntilReady();
  const state = async () => [await changes(redis), await queue.count(), (await queue.getBackend().call('describe', {}, `${name}-bull`)).exists];
  const before = await state();
  const dry = await command('--dry-run');
  assert.deepEqual([dry.code, await state()], [0, before]);
  assert.match(dry.said, /Would copy 4 jobs and 2 schedulers/);
  const real = await command();
  assert.deepEqual([real.code, real.said.split('\n').at(-2)], [0, 'Copied 4 jobs and 2 schedulers. The queues in Redis stay paused.']);
});

test('a mistake in the arguments is explained, and changes nothing', async (t) => {
  const { name, redis, connection, v6, command } = await both(t);
  await v6.queue().add('job', {});
  const before = await changes(redis);
  const mistakes = [
    [['--prefix', 'bul'], `no queue with the prefix bul. It has these queues, as PREFIX:NAME: bull:${name}`],
    [[name, 'typo'], 'no queue typo with the prefix bull'],
    [['--namespace', 'nowhere'], 'nowhere'],
    [['--redis', `${connection.path}?db=2`], 'Other databases have keys: 0'],
    [['--redis', `${connection.path}?username=ada&password=secret`], 'WRONGPASS'],
    [['--redis', 'redis://:secret@127.0.0.1/first'], '--redis must look like'],
  ];
  for (const [args, text] of mistakes) {
    const { code, said } = await command(...args);
    assert.deepEqual([code, said.includes(text), said.includes('secret')], [1, true, false], said);
  }
  assert.equal(await changes(redis), before);
});

test('it does not take jobs as copied that went to another server', async (t) => {
  const { queue, v5, copy } = await both(t);
  await v5.queue().add('job', {});
  await v5.queue().add('nightly', { customer: 7 }, { repeat: { pattern: RARELY } });
  await copy();
  await queue.obliterate();
  await assert.rejects(copy(), /has no trace of that/);
  await copy({ again: true });
  assert.deepEqual([await names(queue), (await queue.getDelayed())[0].data], [['job', 'nightly'], { customer: 7 }]);
  assert.equal((await copy({ again: true })).jobs, 0);
});

test('Ctrl-C says how to go on, and a second run stops the first', async (t) => {
  const { queue, v6, start, command } = await both(t);
  await v6.queue().addBulk([{ name: 'running' }, { name: 'waiting' }]);
  const running = await v6.worker(null, { lockDuration: 1e6 }).getNextJob('token');
  const waits = (run) => eventually(() => run.said().includes('waiting until')).then(() => run);
  const first = await waits(start());
  first.child.kill('SIGINT');
  assert.deepEqual([(await first.ended).code, first.said().includes('Run the command again')], ['SIGINT', true]);
  const second = await waits(start());
  assert.equal((await command('--wait', '0')).code, 1);
  await running.moveToCompleted(1, 'token', false);
  assert.deepEqual([(await second.ended).code, second.said().includes('has taken over'), await names(queue)], [1, true, ['waiting']]);
});

test('it copies no further job when somebody resumes the queue', async (t) => {
  const { queue, bull, copy } = await both(t);
  const old = bull();
  await old.add({});
  const backend = (...args) => {
    const real = steadfast({ url })(...args);
    const call = real.call.bind(real);
    return Object.assign(real, { call: async (operation, ...rest) => (operation === 'get' && (await old.resume()), call(operation, ...rest)) });
  };
  await assert.rejects(copy({ backend }), /somebody has resumed/);
  assert.equal(await queue.count(), 0);
});

/** Options for a run that dies right after its change number `last`, on either side. It does not learn the outcome of that one. */
function dying(redis, last) {
  let count = 0;
  const guard = (isChange, call) => async (...args) => {
    if (count >= last) throw new Error('killed');
    const isLast = isChange(...args) && ++count === last;
    return call(...args).finally(() => isLast && Promise.reject(new Error('killed')));
  };
  const reads = ['describe', 'get', 'schedulers', 'deduplication', 'flow'];
  const backend = (...args) => {
    const real = steadfast({ url })(...args);
    return Object.assign(real, { call: guard((operation) => !reads.includes(operation), real.call.bind(real)) });
  };
  return { backend, redis: Object.assign(Object.create(redis), { call: guard((_, [script]) => ![READ, SURVEY].includes(script), redis.call.bind(redis)) }) };
}

test('wherever it is killed, the next run loses no job and runs none twice', async (t) => {
  const { name, queueOf, worker, redis, v6, copy } = await both(t);
  const flows = v6.flows();
  for (let last = 1, isKilled = true; isKilled; last++) {
    const [queueName, opts, ran] = [`${name}-${last}`, { removeOnComplete: true }, []];
    const [old, queue, ours] = [v6.queue(queueName), queueOf(queueName), worker(null, { queue: queueName })];
    // The flow needs two calls.
    const children = [...'ab'].map((name) => ({ name, queueName, opts, data: 'x'.repeat(300_000) }));
    await old.add('plain', {}, opts);
    await flows.add({ name: 'parent', queueName, opts, children });
    await old.upsertJobScheduler('due', { every: 1e8 }, { opts });
    const work = async () => {
      while ((await queue.getWaitingCount()) > 0) ran.push((await finish(ours)).name);
    };
    isKilled = await copy(dying(redis, last), queueName).then(() => false, (error) => assert.equal(error.message, 'killed') ?? true);
    await work();
    assert.deepEqual((await copy({}, queueName)).problems, []);
    await work();
    assert.deepEqual([[...ran].sort(), await names(queue)], [['a', 'b', 'due', 'parent', 'plain'], ['due']], `killed after change ${last}`);
    assert.ok(ran.indexOf('parent') > ran.indexOf('b'));
    const ledger = `steadfast-copy-${await redis.hget(old.toKey('steadfast-move'), 'move')}`;
    assert.equal((await queue.getBackend().call('describe', {}, ledger)).exists, false);
    await Promise.all([old.close(), ours.close(true)]);
  }
});

for (const library of ['v6', 'v5', 'bull']) {
  test(`${library}: a closed queue fails each add until it is reopened`, async (t) => {
    const made = await both(t);
    const old = library === 'bull' ? made.bull() : made[library].queue();
    const adds = [
      () => old.add('plain', {}),
      () => old.add('own id', {}, { jobId: 'own', delay: 1e8 }),
      () => old.add('priority', {}, { priority: 2 }),
    ];
    await adds[0]();
    for (const copied of [1, 0]) {
      const { code, said } = await made.command('--close');
      assert.deepEqual([code, said.includes(`Copied ${copied} jobs`)], [0, true], said);
    }
    for (const add of adds) await assert.rejects(add(), /not an integer/);
    assert.match((await made.command('--reopen')).said, new RegExp(made.name));
    assert.equal((await adds[0]()).id, '2');
  });
}

test('it ends with 0 only if no queue of that Redis has a job left, or with --partial', async (t) => {
  const { name, redis, connection, v6, bull, command } = await both(t);
  const elsewhere = { connection: { ...connection, db: 3 } };
  await Promise.all([v6.queue(), v6.queue(name, { prefix: 'shop' }), bull(`${name}-2`), v6.queue(`${name}-3`, elsewhere)].map((it) => it.add('job', {})));
  await v6.queue(`${name}-empty`, { prefix: 'idle' }).waitUntilReady();
  await redis.call('eval', "redis.call('select', 5) redis.call('set', 'cache:id', 1)", 0);
  const left = ({ code, said }) => [code, [...said.matchAll(/^(.*) is not copied: it has jobs/gm)].map(([, what]) => what)];
  const all = [`bull:${name}-2`, `shop:${name}`, `bull:${name}-3 in database 3`];
  assert.deepEqual(left(await command('--dry-run', name)), [1, all]);
  assert.deepEqual(left(await command(name)), [1, all]);
  assert.deepEqual(left(await command(name, '--partial')), [0, []]);
  assert.deepEqual(left(await command('--prefix', 'shop', '--prefix', 'bull')), [1, all.slice(2)]);
  assert.deepEqual(left(await command('--redis', `${connection.path}?db=3`)), [0, []]);
});

test('jobs that an undo has given back count as left, also without INFO and beside the keys of other programs', async (t) => {
  const { name, redis, connection, v6, command } = await both(t);
  await Promise.all([v6.queue(), v6.queue(`${name}-2`), v6.queue(`${name}-3`, { connection: { ...connection, db: 3 } })].map((it) => it.add('job', {})));
  await redis.multi().set('shop:orders:id', 5).sadd('shop:orders:active', 1).exec();
  assert.equal((await command(`${name}-2`, '--partial')).code, 0);
  assert.equal((await command(`${name}-2`, '--undo', '--force')).code, 0);
  await redis.call('acl', 'setuser', 'default', '-info');
  const { code, said } = await command(name);
  assert.deepEqual([code, [...said.matchAll(/^(.*) is not copied/gm)].map(([, what]) => what)], [1, [`bull:${name}-2`, `bull:${name}-3 in database 3`]]);
});
