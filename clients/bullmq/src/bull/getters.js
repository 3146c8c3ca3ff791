'use strict';
// Reads for Bull. Its waiting jobs are one list, which has the name `paused` while the queue is paused.
const { override } = require('../adapter');
const clock = require('../clock');
const { LAST, WAITING, priorityOf, storedJob } = require('./convert');
const { backendOf, sessionOf } = require('./session');

/** @typedef {import('./convert').Fields} Fields */
/** @typedef {Parameters<typeof override>[1]} Replacements */
/** @typedef {{ start: number, end: number, asc: boolean }} Range */

const WAITING_TYPES = ['wait', 'waiting', 'paused'];
const TYPES = ['waiting', 'active', 'completed', 'failed', 'delayed', 'paused'];

/** Bull takes lists, and texts with commas. @param {unknown} given */
const typesOf = (given) => [given].join().match(/[^\s,]+/g) ?? TYPES;

/**
 * The server's states for one of Bull's types.
 * @param {string} type
 * @param {Fields} queue As the server describes it.
 */
function statesOf(type, { paused }) {
  if (WAITING_TYPES.includes(type)) return (type === 'paused') === paused ? WAITING : [];
  return TYPES.includes(type) ? [type] : [];
}

/**
 * @param {string} type
 * @param {Fields} queue
 */
const countOf = (type, queue) => (type === 'repeat' ? queue.schedulers : statesOf(type, queue).reduce((sum, state) => sum + queue.counts[state], 0));

/**
 * @param {any} backend
 * @param {string} state
 * @param {Range} range
 * @returns {Promise<string[]>}
 */
async function idsInState(backend, state, { start, end, asc }) {
  const [ids] = await backend.getRanges([state], start, end, asc);
  // The backend turns these two around for BullMQ.
  return asc && ['waiting', 'active'].includes(state) ? ids.reverse() : ids;
}

/**
 * The ids in a range as Redis has it: with its end, and with negative positions from the end of the list.
 * @param {any} backend
 * @param {string} type
 * @param {Fields} queue
 * @param {Range} range
 */
async function idsOf(backend, type, queue, { start, end, asc }) {
  if (!WAITING_TYPES.includes(type)) return TYPES.includes(type) ? idsInState(backend, type, { start, end, asc }) : [];
  const states = statesOf(type, queue);
  let [first, last] = [start, end].map((position) => (position < 0 ? countOf(type, queue) + position : position));
  const parts = [];
  for (const state of asc ? states : states.toReversed()) {
    if (last < 0) break;
    parts.push(await idsInState(backend, state, { start: Math.max(first, 0), end: last, asc }));
    first -= queue.counts[state];
    last -= queue.counts[state];
  }
  return parts.flat();
}

/** @param {any} job */
async function stateOf({ queue, id }) {
  const state = await backendOf(queue).getState(id);
  if (WAITING.includes(state)) return (await backendOf(queue).call('describe')).paused ? 'paused' : 'waiting';
  return TYPES.includes(state) ? state : 'stuck';
}

/** @type {Replacements} */
const lists = (original) => ({
  async getJobCounts(...types) {
    const queue = await backendOf(this).call('describe');
    const known = typesOf(types).filter((type) => [...TYPES, 'wait', 'repeat'].includes(type));
    return Object.fromEntries(known.map((type) => [type, countOf(type, queue)]));
  },
  async getRanges(types, start = 0, end = -1, asc = false) {
    const queue = typesOf(types).some((type) => WAITING_TYPES.includes(type)) ? await backendOf(this).call('describe') : {};
    const range = { start: Number(start), end: Number(end), asc };
    return (await Promise.all(typesOf(types).map((type) => idsOf(backendOf(this), type, queue, range)))).flat();
  },
  async getStalledCount() {
    let count = 0;
    for await (const { jobs } of backendOf(this).pages('search', { state: 'active', isBrief: true })) {
      count += jobs.filter((/** @type {Fields} */ job) => job.lockedUntil <= clock.realNow()).length;
    }
    return count;
  },
  getJobLogs(id, start = 0, end = -1, asc = true) {
    return backendOf(this).getJobLogs(id, Number(start), Number(end), asc);
  },
  async getMetrics(type, start, end) {
    const [meta, data, minutes] = await backendOf(this).getMetrics(type, start, end);
    const [count, prevTS, prevCount] = meta.map(Number);
    return { meta: { count, prevTS, prevCount }, data, count: minutes };
  },
  async getWorkers() {
    await sessionOf(this).reporter.attended;
    const [clients] = await backendOf(this).getClientList();
    return this.parseClientList(clients);
  },
  async isPaused(isLocal) {
    return isLocal ? original.isPaused.call(this, true) : (await backendOf(this).call('describe')).paused;
  },
});

/**
 * @param {any} queue
 * @param {number} priority
 */
async function countWithPriority(queue, priority) {
  const [count, further = 0] = await backendOf(queue).getCountsPerPriority(Number(priority) ? [priorityOf({ priority })] : [0, LAST]);
  return count + further;
}

/** @param {import('./index').Bull} bull */
function adaptGetters({ Queue, Job, scripts }) {
  override(Queue.prototype, lists);
  override(Job, () => ({
    async fromId(queue, id, options) {
      if (!id) return undefined;
      const job = await backendOf(queue).job(id);
      return job ? Job.fromJSON(queue, { ...storedJob(job), ...(options?.excludeData && { data: undefined }) }, id) : null;
    },
  }));
  override(Job.prototype, () => ({
    getState() {
      return stateOf(this);
    },
    async _isDone(state) {
      return (await backendOf(this.queue).getState(this.id)) === state;
    },
    async _isInList(list) {
      return (await stateOf(this)) === (list === 'wait' ? 'waiting' : list);
    },
  }));
  override(scripts, () => ({
    getCountsPerPriority: (queue, /** @type {number[]} */ priorities) => Promise.all(priorities.map((priority) => countWithPriority(queue, priority))),
    // `job.finished()` only listens after this answer. It asks again from time to time, and would leave a rejection unhandled.
    isFinished: ({ queue, id }) => sessionOf(queue).events.ahead(async () => (await backendOf(queue).isFinished(id, true))[0]),
  }));
}

module.exports = { adaptGetters, statesOf };
