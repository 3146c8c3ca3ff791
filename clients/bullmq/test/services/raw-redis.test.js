'use strict';
// A program that keeps Redis for other data: its calls for the keys of a queue fail, and all others work.
const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { randomUUID } = require('node:crypto');
const { once } = require('node:events');
const { after, before, test } = require('node:test');
const { promisify } = require('node:util');
const { startRedis, url } = require('../support');

require('../..').register({ url });
const { createClient } = require('@redis/client');
const Bull = require('bull');
const { Redis } = require('ioredis');

let server, redis;
before(async () => {
  server = await startRedis();
  redis = new Redis(server.path);
});
after(() => {
  redis.disconnect();
  return server.stop();
});

const refused = (call, message = /./) => assert.rejects(call, { code: 'ERR_STEADFAST_RAW_REDIS', message });

for (const library of ['bullmq', 'bullmq5']) {
  test(`a call for the key of a queue of ${library} names its replacement`, async (t) => {
    const queue = new (require(library).Queue)(randomUUID(), { connection: redis, prefix: 'app' });
    t.after(() => queue.close());
    await refused(redis.zrange(queue.keys.repeat, 0, -1, 'WITHSCORES'), /zrange app:.*:repeat .*getJobSchedulers/);
    await refused(redis.zcount(queue.keys.delayed, 0, 1), /getJobCounts/);
    await refused(redis.del('other', queue.toKey('17')), /job.remove/);
    await refused(redis.eval('return 1', 0, queue.toKey('')));
    await refused(redis.scanStream({ match: 'app:*:meta' }).toArray());
    for (const batch of [redis.pipeline(), redis.multi()]) await refused(batch.set('part', 1).hgetall(queue.toKey('1')).exec());
    assert.equal(await redis.get('part'), null);

    await redis.multi().set('app:user:17', queue.keys.wait).exec();
    assert.deepEqual(await redis.keys('app:*'), ['app:user:17']);
    await refused(redis.hgetall(queue.toKey('custom')));
    assert.deepEqual(await redis.mget(queue.toKey('17:profile'), queue.toKey('custom')), [null, null]);
  });
}

test('simple reads get the answers that Redis gives for the same queue', async () => {
  const program = `(async () => {
    const connection = new (require('ioredis').Redis)(${JSON.stringify(server.path)});
    const queue = new (require('bullmq5').Queue)('${randomUUID()}', { connection });
    for (const opts of [{}, {}, {}, { delay: 9e6 }, { delay: 8e6 }, { priority: 2 }, { priority: 1 }]) await queue.add('job', {}, opts);
    const reads = ['llen wait', 'lrange wait 0 -1', 'lrange wait -2 -1', 'zcard delayed', 'zrange delayed 0 -1', 'zrevrange delayed 0 0', 'zrange prioritized 0 -1'];
    const call = ([name, key, ...rest]) => connection[name](queue.toKey(key), ...rest);
    const read = (line) => call(line.split(' '));
    const answers = await Promise.all(reads.map(read));
    await queue.upsertJobScheduler('nightly', { pattern: '0 3 * * *' });
    console.log(JSON.stringify([...answers, await read('zrange repeat 0 -1'), await connection.sadd(queue.toKey('queue-names'), 'own')]));
    await queue.close(), connection.disconnect();
  })()`;
  const run = (...flags) => promisify(execFile)(process.execPath, [...flags, '--eval', program], { cwd: __dirname, env: { ...process.env, STEADFAST_JOBS_URL: url } });
  const onRedis = await run();
  await redis.flushall();
  assert.deepEqual({ ...(await run('--require', require.resolve('../../src/register'))) }, { ...onRedis });
  await redis.flushall();
});

test('each kind of refusal is printed once', async (t) => {
  const warnings = [];
  const note = ({ message }) => warnings.push(message);
  process.on('warning', note);
  t.after(() => process.off('warning', note));
  for (const id of [1, 2]) await refused(redis.hkeys(`bull:printed:${id}`));
  await new Promise(setImmediate);
  assert.deepEqual(warnings, ['The Redis call hkeys bull:printed:1 cannot work, because the queue is on Steadfast. Use queue.getJob().']);
});

test('both clients refuse the keys of a queue that only another process has opened', async (t) => {
  const other = await createClient({ socket: { path: server.path } }).connect();
  t.after(() => other.destroy());
  await refused(other.lLen('bull:elsewhere:wait'));
  await refused(other.multi().set('part', '1').del('bull:elsewhere:wait').exec());
  assert.equal(await other.get('part'), null);
  await refused(redis.keys('bull:*'));
  assert.equal(await other.set('bulletin:1', 'text'), 'OK');
});

test("a queue's client refuses commands, unless the program's own client can take them", async (t) => {
  const bull = new Bull(randomUUID(), { redis: { path: server.path } });
  const queue = new (require('bullmq5').Queue)(randomUUID(), { connection: redis });
  t.after(() => Promise.all([bull.close(), queue.close()]));
  await refused(bull.client.llen(bull.toKey('wait')), /llen .*getJobCounts/);
  await bull.add({}, { delay: 9e6 });
  assert.deepEqual(await bull.client.zrange(bull.toKey('delayed'), 0, -1), ['1']);
  await refused(bull.client.set('own', 1), /a Redis client of your own/);
  await refused((await queue.client).hgetall(queue.toKey('1')), /getJob\(/);
  await (await queue.client).set('own', queue.toKey('1'));
  assert.equal(await redis.get('own'), queue.toKey('1'));
});

test('a program that waits for its client hears that Redis is absent', async (t) => {
  const connection = new Redis(`${server.path}.absent`);
  const queue = new (require('bullmq5').Queue)(randomUUID(), { connection });
  t.after(() => queue.close().finally(() => connection.disconnect()));
  await assert.rejects(once(connection, 'ready'), { code: 'ENOENT' });
});

test('with STEADFAST_JOBS_ALLOW_REDIS, BullMQ 5 and Bull stay on Redis', async () => {
  const program = `const [{ Queue }, Bull, connection] = [require('bullmq5'), require('bull'), { path: ${JSON.stringify(server.path)} }];
    process.env.STEADFAST_JOBS_ALLOW_REDIS = '1';
    for (const queue of [new Queue('a', { connection, prefix: 'stays' }), new Bull('b', { redis: connection, prefix: 'stays' })]) {
      queue.add('job', {}).then(() => queue.close());
    }`;
  await promisify(execFile)(process.execPath, ['--require', require.resolve('../../src/register'), '--eval', program], { cwd: __dirname });
  assert.deepEqual([await redis.llen('stays:a:wait'), await redis.llen('stays:b:wait')], [1, 1]);
});
