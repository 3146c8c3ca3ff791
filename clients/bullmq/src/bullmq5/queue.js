'use strict';
// Reads and changes a queue as a whole.
const { override } = require('../adapter');
const { backendOf, delegate, itself, itsQueue } = require('./links');
const { traced } = require('./traced');

/** @typedef {import('./links').Library} Library */

/** The backend has these scripts, with the same arguments and results. */
const SAME = ['drain', 'getMetrics', 'getRateLimitTtl', 'isMaxed', 'obliterate', 'pause', 'promoteJobs'];
const EVENTS_MAX = 10_000;

/** @param {any} queue */
async function storeSettings(queue) {
  const backend = backendOf(queue);
  await backend.waitUntilReady();
  if (queue.closing || queue.opts.skipMetasUpdate) return;
  await backend.setQueueMeta(queue.metaValues ?? { 'opts.maxLenEvents': queue.opts.streams?.events?.maxLen ?? EVENTS_MAX });
}

/** The constructor makes the first call of `waitUntilReady`, to write to Redis. It skips that after an error. @param {Library} library */
function adaptConstructor({ Queue }) {
  const constructed = new WeakSet();
  override(Queue.prototype, (original) => ({
    async waitUntilReady() {
      if (constructed.has(this)) return original.waitUntilReady.call(this);
      constructed.add(this);
      await storeSettings(this);
      throw new Error('The settings of the queue are stored on Steadfast.');
    },
  }));
}

/** @param {any} backend */
async function metaOf(backend) {
  const { concurrency, max, duration, paused, 'opts.maxLenEvents': maxLenEvents, ...labels } = await backend.getQueueMeta();
  const numbers = Object.entries({ concurrency, maxLenEvents, max, duration }).flatMap(([name, value]) => (value ? [[name, Number(value)]] : []));
  return { ...labels, ...Object.fromEntries(numbers), paused: Boolean(paused) };
}

/** @param {any} prototype */
function adaptReads(prototype) {
  delegate(prototype, itself, {
    getMeta: metaOf,
    getVersion: (backend) => backend.getQueueMetaField('version'),
    isPaused: (backend) => backend.hasQueueMetaField('paused'),
    getGlobalConcurrency: async (backend) => (await metaOf(backend)).concurrency ?? null,
    async getGlobalRateLimit(backend) {
      const { max, duration } = await metaOf(backend);
      return max ? { max, duration } : null;
    },
    getRateLimitTtl: (backend, maxJobs) => backend.getRateLimitTtl(maxJobs),
    getDebounceJobId: (backend, id) => backend.getDeduplicationJobId(id),
    getDeduplicationJobId: (backend, id) => backend.getDeduplicationJobId(id),
    getJobLogs: (backend, id, start = 0, end = -1, asc = true) => backend.getJobLogs(id, start, end, asc),
    async baseGetClients(backend, wanted) {
      const [list] = await backend.getClientList();
      return this.parseClientList(list, wanted);
    },
  });
}

/** @param {Library} library */
function adaptChanges({ Queue }) {
  delegate(Queue.prototype, itself, {
    setGlobalConcurrency: (backend, concurrency) => backend.setQueueMeta({ concurrency }),
    setGlobalRateLimit: (backend, max, duration) => backend.setQueueMeta({ max, duration }),
    removeGlobalConcurrency: (backend) => backend.removeQueueMetaFields(['concurrency']),
    removeGlobalRateLimit: (backend) => backend.removeQueueMetaFields(['max', 'duration']),
    removeRateLimitKey: (backend) => backend.removeRateLimitKey(),
    removeDeprecatedPriorityKey: (backend) => backend.removeDeprecatedPriorityKey(),
    removeOrphanedJobs: (backend) => backend.removeOrphanedJobs(),
    rateLimit(backend, ms) {
      return traced(this, 'rateLimit', { 'bullmq.queue.rate.limit': ms }, () => backend.setRateLimit(ms));
    },
    removeDebounceKey(backend, id) {
      return traced(this, 'removeDebounceKey', { 'bullmq.job.key': id }, () => backend.deleteDeduplicationKey(id));
    },
    removeDeduplicationKey(backend, id) {
      return traced(this, 'removeDeduplicationKey', { 'bullmq.job.deduplication.key': id }, () => backend.deleteDeduplicationKey(id));
    },
    trimEvents(backend, keep) {
      return traced(this, 'trimEvents', { 'bullmq.queue.event.max.length': keep }, () => backend.trimEvents(keep));
    },
  });
}

/** @param {Library} library */
function adaptQueue(library) {
  const { Queue, QueueGetters, Scripts } = library;
  adaptConstructor(library);
  adaptChanges(library);
  // Some methods have moved between these classes.
  for (const { prototype } of [QueueGetters, Queue]) adaptReads(prototype);
  for (const name of SAME) delegate(Scripts.prototype, itsQueue, { [name]: (backend, ...args) => backend[name](...args) });
  delegate(Scripts.prototype, itsQueue, { retryJobs: (backend, ...args) => backend.retryFinishedJobs(...args) });
  if (Scripts.prototype.getMetrics) return;
  delegate(QueueGetters.prototype, itself, {
    async getMetrics(backend, ...args) {
      const [totals, data, points] = await backend.getMetrics(...args);
      const [count, prevTS, prevCount] = totals.map((/** @type {string} */ total) => Number(total) || 0);
      return { meta: { count, prevTS, prevCount }, data, count: points };
    },
  });
}

module.exports = { adaptQueue };
