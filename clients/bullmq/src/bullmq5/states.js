'use strict';
// Counts, lists and cleans jobs by state. In BullMQ 5, the waiting jobs of a paused queue have the state `paused`.
const { override } = require('../adapter');
const { delegate, itsQueue } = require('./links');

const WAITING = ['wait', 'waiting', 'paused'];

/**
 * The backend's name for a type. It has no jobs under `paused`.
 * @param {string} type
 * @param {boolean} isPaused
 */
function stateOf(type, isPaused) {
  if (!WAITING.includes(type)) return type;
  return (type === 'paused') === isPaused ? 'waiting' : 'paused';
}

/**
 * @param {any} backend
 * @param {string[]} types
 */
async function statesOf(backend, types) {
  const isPaused = types.some((type) => WAITING.includes(type)) && (await backend.hasQueueMetaField('paused'));
  return types.map((type) => stateOf(type, isPaused));
}

/** @param {import('./links').Library} library */
function adaptStates({ QueueGetters, Scripts }) {
  delegate(Scripts.prototype, itsQueue, {
    async getCounts(backend, /** @type {string[]} */ types) {
      const { counts, paused, schedulers } = await backend.call('describe');
      const all = { ...counts, 'waiting-children': counts.waitingChildren, repeat: schedulers };
      return types.map((type) => all[stateOf(type, Boolean(paused))] ?? 0);
    },
    getCountsPerPriority: (backend, priorities) => backend.getCountsPerPriority(priorities),
    getRanges: async (backend, types, ...range) => backend.getRanges(await statesOf(backend, types), ...range),
    async cleanJobsInSet(backend, type, before, limit) {
      const [state] = await statesOf(backend, [type]);
      return backend.cleanJobsByState(state, before, limit);
    },
  });
  override(QueueGetters.prototype, () => ({
    async getJobs(types, start = 0, end = -1, asc = false) {
      const ids = await this.getRanges(this.sanitizeJobTypes(types), start, end, asc);
      const jobs = await Promise.all(ids.map((/** @type {string} */ id) => this.Job.fromId(this, id)));
      // A job may have been removed between the two reads.
      return jobs.filter(Boolean);
    },
  }));
}

module.exports = { adaptStates };
