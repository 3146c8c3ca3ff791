'use strict';
// A load for tests that kill servers, like load.js. It adds flows whose queues are in different shards, and prints a line for each.
// When its input ends, it waits for all of them. It fails if a parent has run with only some of its children, or twice.
//
//   node flow-load.js URL
const assert = require('node:assert/strict');
const { FlowProducer, Worker, setDefaultBackendFactory } = require('bullmq');
const { steadfast } = require('..');
const { eventually } = require('./support');

setDefaultBackendFactory(steadfast({ url: process.argv[2], timeoutMs: 120_000 }));
const QUEUES = ['{a}flow', '{b}flow', '{c}flow', '{d}flow'];
const LEAVES = 5;
const quiet = (it) => it.on('error', (error) => console.error(error.message));

async function main() {
  let [isAdding, added] = [true, 0];
  process.stdin.on('end', () => (isAdding = false)).resume();
  const [ran, sums] = [[], []];
  const handle = async (job) => {
    ran.push(job.id);
    const sum = job.name === 'leaf' ? 1 : Object.values(await job.getChildrenValues()).reduce((total, value) => total + value, 0);
    if (job.name === 'root') sums.push(sum);
    return sum;
  };
  const workers = QUEUES.map((queue) => quiet(new Worker(queue, handle, { connection: {}, concurrency: 5, lockDuration: 600_000 })));
  const flows = quiet(new FlowProducer({ connection: {} }));
  const queueAt = (index) => QUEUES[index % QUEUES.length];
  const middle = (queueName, index) => ({ name: 'middle', queueName, children: Array.from({ length: LEAVES }, () => ({ name: 'leaf', queueName: queueAt(index + 1) })) });
  while (isAdding) {
    await flows.add({ name: 'root', queueName: queueAt(added), children: QUEUES.map(middle) });
    console.log(++added);
  }
  await eventually(() => sums.length >= added, 'all flows', 600_000);
  assert.deepEqual(sums, Array(added).fill(QUEUES.length * LEAVES));
  assert.equal(new Set(ran).size, ran.length);
  await Promise.all([flows, ...workers].map((it) => it.close()));
}

main();
