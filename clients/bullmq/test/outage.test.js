'use strict';
// Who waits for a server that is away, and who fails fast.
const assert = require('node:assert/strict');
const { on, once } = require('node:events');
const { describe, test } = require('node:test');
const Redis = require('ioredis');
const { WebSocketServer } = require('ws');
const { steadfast } = require('..');
const { Patience } = require('../src/patience');
const { standIn } = require('../src/redis/stand-in');
const { eventually, next, scene, startProxy } = require('./support');

const quiet = (emitter) => emitter.on('error', () => {});

/** A scene behind a proxy. `outlast` returns when a call that has begun before it would have met a `timeoutMs` of 0. */
async function behindProxy(t, options) {
  const proxy = await startProxy(t);
  const made = scene(t, steadfast({ url: proxy.url, ...options }));
  quiet(made.queue);
  await eventually(() => made.queue.waitUntilReady().then(() => true, () => false));
  const cut = async (answer) => {
    const noticed = next(made.queue, 'error');
    proxy.cut(answer);
    await noticed;
  };
  const outlast = () => assert.rejects(made.queue.count(), /cannot be reached/);
  return { ...made, proxy, cut, outlast };
}

function gate() {
  let open;
  return Object.assign(new Promise((resolve) => (open = resolve)), { open });
}

describe('an outage', { concurrency: true }, () => {
  for (const [name, answer] of [['is away', undefined], ['is behind a proxy that says 404', 'HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n']]) {
    test(`the calls of a running job wait while the server ${name}`, async (t) => {
      const { queue, worker, proxy, cut, outlast } = await behindProxy(t, { timeoutMs: 0 });
      const { id } = await queue.add('a', {});
      const away = gate();
      const handle = async (job) => {
        await away;
        const all = [job.updateProgress(50), job.log('half'), job.updateData({ step: 2 }), job.getChildrenValues(), job.getState()];
        return (await Promise.all(all)).at(-1);
      };
      const working = quiet(worker(handle, { lockDuration: 600_000, connection: { enableOfflineQueue: false, maxRetriesPerRequest: 0 } }));
      await next(working, 'active');
      await cut(answer);
      away.open();
      await outlast();
      await outlast();
      proxy.mend();
      await Promise.race([next(working, 'completed'), next(working, 'failed')]);
      const { progress, data, returnvalue, attemptsStarted } = await queue.getJob(id);
      assert.deepEqual([progress, data, returnvalue, attemptsStarted], [50, { step: 2 }, 'active', 1]);
      assert.deepEqual((await queue.getJobLogs(id)).logs, ['half']);
    });
  }

  test('a worker and a listener that are made meanwhile become ready, and `waitUntilFinished` gets the result', async (t) => {
    const { queue, worker, events, proxy, cut, outlast } = await behindProxy(t, { timeoutMs: 0 });
    const job = await queue.add('a', {});
    await cut();
    const ready = next(quiet(worker(async () => 'done')), 'ready');
    const finished = job.waitUntilFinished(quiet(events()));
    await outlast();
    await outlast();
    proxy.mend();
    assert.equal(await finished, 'done');
    await ready;
  });

  test('`waitUntilFinished` waits, although its queue fails fast', async (t) => {
    const { name, queueOf, worker, events, proxy, cut, outlast } = await behindProxy(t, { timeoutMs: 0 });
    const listener = quiet(events());
    const job = await quiet(queueOf(name, { connection: { enableOfflineQueue: false } })).add('a', {});
    await listener.waitUntilReady();
    await cut();
    const finished = job.waitUntilFinished(listener);
    await outlast();
    proxy.mend();
    worker(async () => 'done');
    assert.equal(await finished, 'done');
  });

  test('an idle worker closes, also if it has just asked for a job', async (t) => {
    const { worker, events, proxy, cut } = await behindProxy(t, { timeoutMs: 0 });
    const [idle, listener] = [quiet(worker(async () => {})), quiet(events())];
    await Promise.all([next(idle, 'drained'), listener.waitUntilReady()]);
    proxy.isMute = true;
    const closed = Promise.all([idle.close(), quiet(worker(async () => {})).close(), listener.close()]);
    await cut();
    await closed;
    assert.equal(idle.isRunning(), false);
  });

  test('a worker that pauses and resumes while it cannot connect emits drained when it has seen its queue', async (t) => {
    const { worker, proxy, cut } = await behindProxy(t);
    await cut();
    const idle = quiet(worker(async () => {}, { drainDelay: 60, runRetryDelay: 1e6, skipStalledCheck: true }));
    const cutWhenDrained = [];
    idle.on('drained', () => cutWhenDrained.push(proxy.isCut));
    await eventually(() => Boolean(idle.mainLoopRunning));
    await idle.pause();
    idle.resume();
    proxy.mend();
    await eventually(() => Boolean(idle.waiting));
    assert.deepEqual(cutWhenDrained, [false]);
  });

  const failingFast = [
    [{ enableOfflineQueue: false }, /^Stream isn't writeable and enableOfflineQueue options is false/],
    [new Redis({ lazyConnect: true, enableOfflineQueue: false }), /^Stream isn't writeable/],
    [{ maxRetriesPerRequest: 1 }, /^Reached the max retries per request limit/],
    [{ retryStrategy: (attempt) => (attempt < 3 ? 10 : null) }, /retryStrategy has given up/],
    [{ retryStrategy: null }, /retryStrategy has given up/],
  ];
  for (const [index, [connection, message]] of failingFast.entries()) {
    test(`a producer with the options of ioredis fails fast, and works again afterwards (${index + 1})`, async (t) => {
      const { name, queue, queueOf, flows, proxy, cut } = await behindProxy(t, { timeoutMs: 600_000 });
      const [fast, producer] = [quiet(queueOf(name, { connection })), flows({ connection })];
      await fast.add('before', {});
      await cut();
      const patient = queue.add('patient', {});
      await Promise.all([fast.add('refused', {}), producer.add({ name: 'refused', queueName: name })].map((it) => assert.rejects(it, { message })));
      proxy.mend();
      await patient;
      await fast.add('after', {});
      assert.deepEqual((await queue.getWaiting()).map((job) => job.name), ['before', 'patient', 'after']);
    });
  }

  test('a producer without an offline queue waits for its first connection', async (t) => {
    const { name, queueOf } = scene(t);
    assert.equal((await queueOf(name, { connection: { enableOfflineQueue: false } }).add('a', {})).id, '1');
  });

  test('`commandTimeout` ends a call that gets no answer', async (t) => {
    const { name, queueOf, proxy } = await behindProxy(t);
    proxy.isMute = true;
    await assert.rejects(quiet(queueOf(name, { connection: { commandTimeout: 50 } })).count(), { message: 'Command timed out' });
    proxy.cut();
    await eventually(() => proxy.turnedAway > 0);
  });
});

test('how long a producer waits', () => {
  const limits = (options, timeoutMs) => [false, true].map((runsJobs) => new Patience(options, timeoutMs).limitMs(runsJobs));
  assert.deepEqual(limits({}), [30_000, 300_000]);
  assert.deepEqual(limits({ maxRetriesPerRequest: 20 }), [30_000, 300_000]);
  assert.deepEqual(limits({ maxRetriesPerRequest: null }), [Infinity, Infinity]);
  assert.deepEqual(limits({ maxRetriesPerRequest: null }, 2000), [2000, 2000]);
});

/** A server that can read, but cannot store anything while the disk is full. */
async function refusingServer(t, disk = { isFull: true }) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  await once(server, 'listening');
  const refusal = ({ id, op }) => (disk.isFull && op !== 'describe' ? { id, error: { code: 'unavailable', message: 'the disk is full' } } : { id, result: disk.isFull ? { serverFault: 'the disk is full' } : {} });
  server.on('connection', (socket) => socket.on('message', (text) => socket.send(JSON.stringify(JSON.parse(text).calls.map(refusal)))));
  t.after(() => server.close());
  return `http://127.0.0.1:${server.address().port}`;
}

async function printed(pattern) {
  for await (const [{ message }] of on(process, 'warning')) if (pattern.test(message)) return;
}

describe('a client that cannot work says so', { concurrency: true }, () => {
  test('a full disk is emitted and printed, and fails an add that asks for quick failure', async (t) => {
    const { queueOf } = scene(t, steadfast({ url: await refusingServer(t) }));
    const queue = queueOf('mail', { connection: { maxRetriesPerRequest: 1 } });
    const [[error]] = await Promise.all([next(queue, 'error'), printed(/the disk is full/), assert.rejects(queue.add('a', {}), /the disk is full/)]);
    assert.match(error.message, /cannot take calls: the disk is full/);
  });

  test('the health check fails while the server accepts no work', async (t) => {
    const disk = { isFull: true };
    const queue = quiet(scene(t, steadfast({ url: await refusingServer(t, disk) })).queueOf('mail', { connection: { maxRetriesPerRequest: 1 }, skipMetasUpdate: true }));
    const client = standIn(queue.getBackend());
    await assert.rejects(client.ping(), /the disk is full/);
    disk.isFull = false;
    assert.equal(await client.ping(), 'PONG');
  });

  test('a missing server is printed, although the program swallows the error', async (t) => {
    quiet(scene(t, steadfast({ url: 'http://127.0.0.1:2' })).worker(async () => {}));
    await printed(/127.0.0.1:2 cannot be reached/);
  });
});

test('no option lets a producer wait for ever while the server refuses its call', () => {
  assert.deepEqual([false, true].map((runsJobs) => new Patience({ maxRetriesPerRequest: null }).refusedLimitMs(runsJobs)), [30_000, 300_000]);
});
