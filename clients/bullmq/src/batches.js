'use strict';
const clock = require('./clock');

/** See index.d.ts. Each job stays an ordinary one for BullMQ, with its own lock, attempts and events. */
function inBatches(handle, { size, timeoutMs = 100 } = {}) {
  if (!Number.isInteger(size) || size < 1) throw new Error(`the size of a batch must be a whole number from 1, but is ${size}`);
  let [gathered, timer, hasWarned] = [[]];

  async function run() {
    const batch = gathered;
    gathered = [];
    clock.clearTimeout(timer);
    try {
      const results = await handle(batch.map(({ job }) => job));
      for (const [index, { resolve, reject }] of batch.entries()) {
        const result = Array.isArray(results) ? results[index] : undefined;
        (result instanceof Error ? reject : resolve)(result);
      }
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
  }

  return (job) =>
    new Promise((resolve, reject) => {
      const concurrency = job.queue?.opts?.concurrency;
      if (concurrency < size && !hasWarned) process.emitWarning(`a batch of ${size} jobs never fills up with a concurrency of ${concurrency}`);
      hasWarned = true;
      if (gathered.push({ job, resolve, reject }) === size) run();
      else if (gathered.length === 1) timer = clock.setTimeout(run, timeoutMs);
    });
}

module.exports = { inBatches };
