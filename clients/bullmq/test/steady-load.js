'use strict';
// A light load on three connections, with options by which the shortest outage fails a call. It prints a line whenever each of them has
// run a job and a flow. When its input ends, it fails unless each job has run once. Any error ends it, too.
//
//   node steady-load.js URL
const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');
const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');
const { steadfast } = require('..');

const STRICT = { connection: { enableOfflineQueue: false, maxRetriesPerRequest: 0 } };

async function open(name) {
  const [backend, ran, added] = [steadfast({ url: process.argv[2] }), [], []];
  const worker = new Worker(name, async (job) => void ran.push(job.id), { connection: {} }, backend);
  const all = [new Queue(name, STRICT, backend), new FlowProducer(STRICT, backend), new QueueEvents(name, { connection: {} }, backend), worker];
  await Promise.all(all.map((it) => it.on('error', (error) => (console.error(error), process.exit(1))).waitUntilReady()));
  const [queue, flows, events] = all;
  return {
    async round() {
      const [job, flow] = await Promise.all([queue.add('a', {}), flows.add({ name: 'b', queueName: name, children: [{ name: 'c', queueName: name }] })]);
      added.push(job.id, flow.job.id, flow.children[0].job.id);
      await Promise.all([job, flow.job].map((it) => it.waitUntilFinished(events)));
    },
    async close() {
      assert.deepEqual([ran.toSorted(), await queue.getJobCountByTypes()], [added.toSorted(), added.length]);
      await Promise.all(all.map((it) => it.close()));
    },
  };
}

async function main() {
  let isAdding = true;
  process.stdin.on('end', () => (isAdding = false)).resume();
  const connections = await Promise.all(['{a}', '{b}', '{c}'].map(open));
  while (isAdding) {
    await Promise.all(connections.map((it) => it.round()));
    console.log('a round has ended well');
    await sleep(50);
  }
  await Promise.all(connections.map((it) => it.close()));
}

main();
