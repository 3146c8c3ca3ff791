'use strict';
// Reads and changes single jobs.
const { adapts, override } = require('../adapter');
const { OPEN_ATTEMPT } = require('../steps/of-job');
const { backendOf, delegate, itsQueue } = require('./links');
const { rawOf } = require('./shapes');

/** @typedef {import('./links').Library} Library */

/** The backend has these scripts, with the same arguments and results. */
const SAME = [
  ...['addLog', 'changeDelay', 'changePriority', 'extendLock', 'extendLocks', 'getDependencyCounts', 'getState', 'isFinished', 'promote'],
  ...['remove', 'removeChildDependency', 'removeDeduplicationKey', 'removeUnprocessedChildren', 'updateData', 'updateProgress'],
];
/** The kinds of children that early versions know. */
const EARLY_KINDS = ['processed', 'unprocessed'];

/** @param {Library} library */
function adaptChildren({ Job, Scripts }) {
  const knowsAllKinds = Boolean(Scripts.prototype.getDependencyCounts);
  delegate(Job.prototype, itsQueue, {
    async getChildrenValues(backend) {
      const values = await backend.getProcessedChildrenValues(this.id);
      return Object.fromEntries(Object.entries(values).map(([key, json]) => [key, JSON.parse(json)]));
    },
    getIgnoredChildrenFailures(backend) {
      return backend.getIgnoredChildrenFailures(this.id);
    },
    getFailedChildrenValues(backend) {
      return backend.getIgnoredChildrenFailures(this.id);
    },
    async getDependencies(backend, options) {
      const all = await backend.getDependencies(this.id, options);
      return knowsAllKinds ? all : Object.fromEntries(Object.entries(all).filter(([name]) => /processed/i.test(name)));
    },
  });
  if (knowsAllKinds) return;
  delegate(Job.prototype, itsQueue, {
    async getDependenciesCount(backend, options = {}) {
      const named = EARLY_KINDS.filter((kind) => options[kind]);
      const kinds = named.length > 0 ? named : EARLY_KINDS;
      const counts = await backend.getDependencyCounts(this.id, kinds);
      return Object.fromEntries(kinds.map((kind, index) => [kind, counts[index]]));
    },
  });
}

/** @param {Library} library */
function adaptJob(library) {
  const { Job, Scripts } = library;
  adaptChildren(library);
  Job.prototype[OPEN_ATTEMPT] = function () {
    return adapts() ? backendOf(this.queue).openAttempt(this, this.token) : undefined;
  };
  for (const name of SAME) delegate(Scripts.prototype, itsQueue, { [name]: (backend, ...args) => backend[name](...args) });
  delegate(Scripts.prototype, itsQueue, {
    reprocessJob: (backend, ...args) => backend.retryFinishedJob(...args),
    async paginate(backend, key, options) {
      const page = await backend.paginate(key, options);
      return { ...page, jobs: page.jobs.map(rawOf) };
    },
  });
  override(Job, () => ({
    async fromId(queue, id) {
      const job = id && (await backendOf(queue).getJobData(id));
      return job ? this.fromJSON(queue, rawOf(job), id) : undefined;
    },
    addJobLog: (queue, id, line, keep) => queue.client.then(() => backendOf(queue).addLog(id, line, keep)),
  }));
  delegate(Job.prototype, itsQueue, {
    clearLogs(backend, keep) {
      return backend.clearLogs(this.id, keep);
    },
    isInZSet(backend, state) {
      return backend.isJobInState(state, this.id);
    },
    isInList(backend, state) {
      return backend.isJobInState(state, this.id);
    },
  });
}

module.exports = { adaptJob };
