// Fills the queue of the fixtures with jobs in each state that lasts.
//
//   node add_jobs.js PACKAGE URL
'use strict';
const { FlowProducer, Job, Queue, UnrecoverableError, Worker, setDefaultBackendFactory } = require('bullmq');

const CENTURY_MS = 36_500 * 24 * 3600 * 1000;

// A failed job keeps its stack trace, and a fixture must not have the paths of a machine.
Error.stackTraceLimit = 0;
// The stored fixtures have job ids such as `completed`, which BullMQ refuses because they collide with its keys in Redis.
Job.prototype.validateOptions = () => {};

async function main(folder, url) {
  setDefaultBackendFactory(require(folder).steadfast({ url }));
  const options = { connection: {} };
  const queue = new Queue('mail', options);
  const worker = new Worker('mail', null, options);

  await queue.add('double', 1, { jobId: 'completed' });
  const completed = await worker.getNextJob('token');
  await completed.log('a line');
  await completed.moveToCompleted(2, 'token', false);
  await queue.add('refuse', 2, { jobId: 'failed' });
  const failed = await worker.getNextJob('token');
  await failed.moveToFailed(new UnrecoverableError('the card is blocked'), 'token', false);

  await queue.add('double', 3, { jobId: 'waiting' });
  await queue.add('double', 4, { jobId: 'prioritized', priority: 5 });
  await queue.add('double', 5, { jobId: 'delayed', delay: CENTURY_MS });
  await queue.add('double', 6, { jobId: 'grouped', group: { id: 'ann' } });
  const job = (jobId, data) => ({ name: 'double', queueName: 'mail', data, opts: { jobId } });
  await new FlowProducer(options).add({ ...job('parent', 7), children: [job('child', 8)] });
  process.exit(0);
}

main(...process.argv.slice(2));
