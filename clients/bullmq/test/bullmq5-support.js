'use strict';
// BullMQ 5 for tests. BULLMQ5_PACKAGES names other packages or folders, with commas between them.
const { randomUUID } = require('node:crypto');
const { join } = require('node:path');

const PACKAGES = process.env.BULLMQ5_PACKAGES?.split(',') ?? ['bullmq5', 'bullmq5early'];
/** No Redis is there. */
const connection = { path: join(__dirname, 'no-redis.socket') };

/** Makes the objects of a library for one queue, and closes them after the test. */
function sceneOf(t, library, name = `q-${randomUUID()}`) {
  const made = [];
  const keep = (it) => made[made.push(it) - 1];
  t.after(() => Promise.all(made.map((it) => it.close(true))));
  return {
    name,
    queue: keep(new library.Queue(name, { connection })),
    worker: (handle = null, options) => keep(new library.Worker(name, handle, { connection, ...options })),
    events: () => keep(new library.QueueEvents(name, { connection, lastEventId: '0' })),
    flows: () => keep(new library.FlowProducer({ connection })),
  };
}

/** Makes the delayed jobs due, and completes one by hand. */
async function runNext(queue, worker) {
  await queue.promoteJobs();
  const job = await worker.getNextJob('token', { block: false });
  await job?.moveToCompleted(null, 'token', false);
  return job;
}

module.exports = { PACKAGES, connection, runNext, sceneOf };
