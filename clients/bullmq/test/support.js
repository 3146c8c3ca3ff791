'use strict';
const { spawn } = require('node:child_process');
const { randomUUID } = require('node:crypto');
const { once } = require('node:events');
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const bullmq = require('bullmq');
const { steadfast } = require('..');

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

async function eventually(check) {
  while (!(await check())) await sleep(10);
}

/** Starts Redis on a socket file. */
async function startRedis(...options) {
  const folder = mkdtempSync(join(tmpdir(), 'redis-'));
  const path = join(folder, 'socket');
  const child = spawn('redis-server', ['--port', '0', '--unixsocket', path, '--dir', folder, '--save', '', ...options]);
  await new Promise((resolve) => child.stdout.on('data', (text) => /ready to accept/i.test(text) && resolve()));
  const stop = async () => {
    child.kill('SIGKILL');
    await once(child, 'exit');
    rmSync(folder, { recursive: true });
  };
  return { path, pid: child.pid, stop };
}

module.exports = { eventually, next, scene, startRedis, url };
