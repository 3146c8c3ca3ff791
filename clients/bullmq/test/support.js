'use strict';
const { randomUUID } = require('node:crypto');
const { once } = require('node:events');
const { mkdtempSync, rmSync } = require('node:fs');
const net = require('node:net');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const bullmq = require('bullmq');
const { steadfast } = require('..');
const { spawnGuarded, until: eventually } = require('../../../tests/shared/node');

const url = `http://${process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243'}`;

/** Makes BullMQ's objects for a new queue, and closes them after the test. */
function scene(t, backend = steadfast({ url })) {
  const [name, made] = [`q-${randomUUID()}`, []];
  const keep = (it) => made[made.push(it) - 1];
  t.after(() => Promise.all(made.map((it) => it.close(true))));
  const queueOf = (name, options) => keep(new bullmq.Queue(name, { connection: {}, ...options }, backend));
  return {
    name,
    queueOf,
    queue: queueOf(name),
    worker: (handle, options) => keep(new bullmq.Worker(options?.queue ?? name, handle, { connection: {}, ...options }, backend)),
    events: (options) => keep(new bullmq.QueueEvents(name, { connection: {}, ...options }, backend)),
    flows: (options) => keep(new bullmq.FlowProducer({ connection: {}, ...options }, backend)),
  };
}

/** The first arguments of the next events with this name. */
function next(emitter, name, count = 1) {
  const seen = [];
  return new Promise((resolve) => emitter.on(name, (first) => seen.push(first) === count && resolve([...seen])));
}

/** Starts Redis on a socket file. */
async function startRedis(...options) {
  const folder = mkdtempSync(join(tmpdir(), 'redis-'));
  const path = join(folder, 'socket');
  const child = spawnGuarded('redis-server', ['--port', '0', '--unixsocket', path, '--dir', folder, '--save', '', ...options]);
  await once(child, 'spawn');
  let log = '';
  child.stdout.on('data', (text) => (log += text));
  await eventually(() => {
    if (child.exitCode !== null) throw new Error(`Redis has ended: ${log}`);
    return /ready to accept/i.test(log);
  }, 'the start of Redis');
  const stop = async () => {
    child.kill('SIGKILL');
    await once(child, 'exit');
    rmSync(folder, { recursive: true });
  };
  return { path, pid: child.pid, stop };
}

/** A TCP proxy for the server. After `cut`, it breaks its connections and turns new ones away, with `answer` if there is one, until `mend`. */
async function startProxy(t) {
  const { hostname, port } = new URL(url);
  const sockets = new Set();
  const proxy = { turnedAway: 0, isCut: false, isMute: false, answer: undefined };
  const server = net.createServer((client) => {
    client.on('error', () => {});
    if (proxy.isCut) {
      proxy.turnedAway++;
      return proxy.answer ? client.once('data', () => client.end(proxy.answer)) : client.destroy();
    }
    const upstream = net.connect(port, hostname).on('error', () => {});
    client.pipe(upstream);
    upstream.on('data', (data) => proxy.isMute || client.write(data));
    for (const socket of [client, upstream]) sockets.add(socket.on('close', () => [client, upstream].map((it) => it.destroy())));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const cut = (answer) => {
    Object.assign(proxy, { isCut: true, isMute: false, turnedAway: 0, answer });
    for (const socket of sockets) socket.destroy();
  };
  t.after(() => (cut(), server.close()));
  return Object.assign(proxy, { url: `http://127.0.0.1:${server.address().port}`, cut, mend: () => (proxy.isCut = false) });
}

module.exports = { eventually, next, scene, startProxy, startRedis, url };
