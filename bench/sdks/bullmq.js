// A job is one step, and this process is always both caller and worker.
'use strict';
const { Queue, QueueEvents, Worker } = require('bullmq');

module.exports = async ({ address, step }) => {
  const [host, port] = address.split(':');
  const connection = { host, port: Number(port) };
  const [queue, events] = [new Queue('bench', { connection }), new QueueEvents('bench', { connection })];
  // Each job that is awaited adds a listener.
  queue.setMaxListeners(0);
  // By default it would take one job at a time.
  const worker = new Worker('bench', (job) => step(job.data.number), { connection, concurrency: 50 });
  await Promise.all([events.waitUntilReady(), worker.waitUntilReady()]);
  return async (jobId, { number }) => (await queue.add('job', { number }, { jobId })).waitUntilFinished(events);
};
