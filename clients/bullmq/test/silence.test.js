'use strict';
// A node that falls silent, and a client or a server that is only busy.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { describe, test } = require('node:test');
const { steadfast } = require('..');
const { freePort, startServer } = require('../../../tests/shared/node');
const { eventually, next, scene, url } = require('./support');

/** With these, the shortest outage fails a call. */
const STRICT = { connection: { enableOfflineQueue: false, maxRetriesPerRequest: 0 } };

/** A relay that closes nothing. `freeze` holds the bytes of its connections, and of the next `count` ones, until `thaw`. */
async function startRelay(t, target = url) {
  const { hostname, port } = new URL(target);
  const relay = { pairs: [], toFreeze: 0 };
  const hold = ([client, server]) => [client.unpipe(server), server.unpipe(client)];
  const pass = ([client, server]) => client.pipe(server, { end: false }).pipe(client);
  const listener = net.createServer((client) => {
    const pair = [client, net.connect(port, hostname)].map((socket) => socket.on('error', () => {}));
    relay.pairs.push(pair);
    if (relay.toFreeze-- <= 0) pass(pair);
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  t.after(() => (listener.close(), relay.pairs.flat().forEach((socket) => socket.destroy())));
  const freeze = (count) => (relay.pairs.forEach(hold), (relay.toFreeze = count));
  const thaw = () => (freeze(0), relay.pairs.forEach(pass));
  return Object.assign(relay, { url: `http://127.0.0.1:${listener.address().port}`, freeze, thaw });
}

/** All four kinds of clients behind a relay. `round` runs a job and a flow, and `check` says that each job ran once, without an error. */
async function behindRelay(t, target) {
  const relay = await startRelay(t, target);
  const made = scene(t, steadfast({ url: relay.url }));
  const [ran, added, errors] = [[], [], []];
  const all = [made.queueOf(made.name, STRICT), made.flows(STRICT), made.events(), made.worker(async (job) => void ran.push(job.id))];
  await Promise.all(all.map((it) => it.on('error', (error) => errors.push(error)).waitUntilReady()));
  const [queue, flows, events] = all;
  const round = async () => {
    const completed = next(events, 'completed', 2);
    const [job, flow] = await Promise.all([queue.add('a', {}), flows.add({ name: 'b', queueName: made.name })]);
    added.push(job.id, flow.job.id);
    await completed;
  };
  const check = async () => assert.deepEqual([ran.toSorted(), errors, await queue.getJobCountByTypes()], [added.toSorted(), [], added.length]);
  await round();
  return { relay, round, check };
}

describe('silence', { concurrency: true }, () => {
  for (const [name, count] of [['at once', 0], ['after one more attempt', 1]]) {
    test(`work goes on with a node that the balancer gives ${name}, and late calls double nothing`, async (t) => {
      const { relay, round, check } = await behindRelay(t);
      relay.freeze(count);
      const [[, frozen]] = relay.pairs;
      await round();
      // The server now gets the first attempts. Its answers show that it has read them.
      const read = frozen.bytesRead;
      relay.pairs[0][0].pipe(frozen.resume(), { end: false });
      await eventually(() => frozen.bytesRead > read);
      await check();
    });
  }

  test('a server that is silent on all connections fails no call', async (t) => {
    const { relay, round, check } = await behindRelay(t);
    const before = relay.pairs.length;
    relay.freeze(Infinity);
    const done = round();
    await eventually(() => relay.pairs.length >= before + 2);
    relay.thaw();
    await done;
    await check();
  });

  test('the first connection does not wait for a silent node', async (t) => {
    const relay = await startRelay(t);
    relay.freeze(1);
    const { queue } = scene(t, steadfast({ url: relay.url }));
    assert.match(await queue.on('error', assert.ifError).getVersion(), /bullmq/);
  });
});

test('a blocked thread does not take the server for silent', async (t) => {
  // Other tests can keep the shared server so busy that it really is silent.
  const server = await startServer(['--headless', '--log-level', 'error', '--http-port', await freePort()]);
  // This hook comes last, because it throws after a panic, and Node.js then skips the later ones.
  const killAfterTest = () => t.after(() => server.kill());
  const { relay, round, check } = await behindRelay(t, server.url).finally(killAfterTest);
  const before = relay.pairs.length;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3000);
  await round();
  await check();
  assert.equal(relay.pairs.length, before);
});
