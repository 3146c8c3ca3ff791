'use strict';
// A Redis of its own for each test of the copy, with the real packages that write to it.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const Bull = require('bull');
const bullmq = require('bullmq');
const bullmq5 = require('bullmq5');
const Redis = require('ioredis');
const { steadfast } = require('../..');
const { move } = require('../../src/copy/move');
const { scene, startRedis, url } = require('../support');

const PENDING = ['waiting', 'prioritized', 'delayed', 'waiting-children'];
/** A pattern whose time does not come during a test. */
const RARELY = `0 0 1 ${((new Date().getMonth() + 6) % 12) + 1} *`;

async function both(t, ...redisOptions) {
  const [server, ours, made] = [await startRedis(...redisOptions), scene(t), []];
  const connection = { path: server.path };
  const redis = new Redis(connection);
  const keep = (it) => made[made.push(it.on('error', () => {})) - 1];
  t.after(() => Promise.all(made.map((it) => it.close(true))).then(() => (redis.disconnect(), server.stop())));
  const library = ({ Queue, Worker, FlowProducer }) => ({
    queue: (name = ours.name, options) => keep(new Queue(name, { connection, ...options })),
    worker: (handle = null, options) => keep(new Worker(options?.queue ?? ours.name, handle, { connection, ...options })),
    flows: (options) => keep(new FlowProducer({ connection, ...options })),
  });

  /** Runs the copy in this process. */
  async function copy(options, ...names) {
    const lines = [];
    const { counts, problems } = await move({ redis, backend: steadfast({ url }), report: (line) => lines.push(line), ...options }, names);
    return { ...counts, problems, said: lines.join('\n') };
  }

  /** Starts the command. `said()` is its output so far. */
  function start(...args) {
    const child = spawn(process.execPath, [require.resolve('../../src/copy-command'), '--redis', server.path, '--url', url, ...args]);
    let said = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (said += text));
    t.after(() => child.kill('SIGKILL'));
    return { child, said: () => said, ended: once(child, 'close').then(([code, signal]) => ({ code: code ?? signal, said })) };
  }

  return {
    ...ours,
    redis,
    connection,
    v6: library(bullmq),
    v5: library(bullmq5),
    bull: (name = ours.name) => keep(new Bull(name, { redis: connection })),
    copy,
    start,
    command: (...args) => start(...args).ended,
  };
}

/** The names of the jobs in these states, in the order in which they leave them. */
const names = async (queue, states = PENDING) => (await queue.getJobs(states, 0, -1, true)).map((job) => job.name);

/** Takes the next job with a worker that has no handler, and completes it, or fails it if the outcome is an error. */
async function finish(worker, outcome) {
  const job = await worker.getNextJob('token');
  await (outcome instanceof Error ? job.moveToFailed(outcome, 'token', false) : job.moveToCompleted(outcome, 'token', false));
  return job;
}

module.exports = { PENDING, RARELY, both, finish, names };
