'use strict';
// Producers and workers of BullMQ, with its default settings. `load.py` has the protocol.
const { createRequire } = require('node:module');
const { resolve } = require('node:path');
const { createInterface } = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');

const load = createRequire(resolve(process.env.STEADFAST_PACKAGE ?? `${__dirname}/../../clients/bullmq`, 'package.json'));
const { Queue, Worker, setDefaultBackendFactory } = load('bullmq');

setDefaultBackendFactory(load('./').steadfast({ url: `http://${process.argv[2]}` }));
const complain = (error) => console.error(error.message);

// With their tags, the queues are in different shards.
const queues = [...'abcdefgh'].map((tag) => {
  const work = async (job) => console.log('ran', String(job.data), String(job.timestamp), String(job.attemptsStarted));
  new Worker(`{${tag}}`, work, { connection: {}, concurrency: 10 })
    .on('completed', (job) => console.log(`done ${job.data}`))
    .on('error', complain);
  return new Queue(`{${tag}}`, { connection: {} }).on('error', complain);
});

/** Repeats a call that the client gives up. */
async function order(number) {
  for (;;) {
    try {
      return await queues[number % queues.length].add('drill', number, { jobId: `drill-${number}` });
    } catch (error) {
      complain(error);
      await sleep(100);
    }
  }
}

createInterface({ input: process.stdin })
  .on('line', (line) => order(Number(line)))
  .on('close', () => process.exit());
