'use strict';
// A sandboxed processor that uses a queue of its own.
const Bull = require('bull');

module.exports = async (job) => {
  const queue = new Bull(job.data.queue, { createClient: () => process.exit(1) });
  await queue.add({ from: process.pid });
  await queue.close();
  await job.progress(50);
  return process.pid;
};
