'use strict';
// A worker for the tests of jobs and workflows. It prints the data of each job that it runs, and ends with its input.
//
//   node worker.js URL QUEUE
const { UnrecoverableError, Worker } = require('bullmq');
const { steadfast } = require('..');

const [url, queue] = process.argv.slice(2);
const handlers = {
  double: async (job) => 2 * job.data,
  describe: async (job) => ({ data: job.data, priority: job.priority }),
  mistype: async (job) => job.data.no.such.field,
  refuse: async () => Promise.reject(new UnrecoverableError('the card is blocked')),
};
const handle = (job) => (console.log(JSON.stringify(job.data)), handlers[job.name](job));
const options = { connection: {}, concurrency: 10, lockDuration: 600_000 };
new Worker(queue, handle, options, steadfast({ url, timeoutMs: 120_000 })).on('error', (error) => console.error(error.message));
process.stdin.on('end', process.exit).resume();
