'use strict';
// Job schedulers.
const { claim, override } = require('../adapter');
const { schedulerFields, storable } = require('../convert');
const { delegate, itself, itsQueue, whenSet } = require('./links');
const { addRun } = require('./runs');
const { expand, millisOf } = require('./shapes');

/** @typedef {import('./links').Fields} Fields */

/** In later versions, the scripts of a scheduler also add its job. @param {any} scripts Their prototype, before it is adapted. */
const addsJobInScript = (scripts) => scripts.addJobScheduler?.length === 7 && scripts.updateJobSchedulerNextMillis?.length === 5;

/**
 * The id of a job that waits in a paused queue for another pattern. BullMQ 5 replaces it, but the server keeps it, as BullMQ 6 does.
 * @param {any} backend
 * @param {string} id
 * @param {string} pattern
 */
async function outdatedJobOf(backend, id, pattern) {
  const before = await backend.scheduler(id);
  if (!before || before.pattern === pattern) return undefined;
  const jobId = `repeat:${id}:${before.nextAt + before.idShiftMs}`;
  const [isPaused, state] = await Promise.all([backend.hasQueueMetaField('paused'), backend.getState(jobId)]);
  return isPaused && state === 'waiting' ? jobId : undefined;
}

/** @param {any} prototype */
function adaptScripts(prototype) {
  delegate(prototype, itsQueue, {
    async addJobScheduler(backend, id, at, data, template, details, next) {
      // Some versions only tell the start of an interval through the delay of its first job.
      const startDate = details.startDate ?? (details.every && next.delay > 0 ? next.timestamp + next.delay : undefined);
      // Those also compute a new offset at each upsert, which would shift the times.
      const offset = details.every && at ? undefined : details.offset;
      const outdated = details.pattern && (await outdatedJobOf(backend, id, details.pattern));
      const [jobId, delay] = await backend.addJobScheduler(id, at, data, expand(template), { ...details, startDate, offset }, expand(next));
      if (outdated && outdated !== jobId) await backend.remove(outdated, false);
      return [jobId, delay];
    },
    updateJobSchedulerNextMillis: (backend, id, at, data, next, jobId) => backend.updateJobSchedulerNextMillis(id, at, data, storable(expand(next)), jobId),
    removeJobScheduler: (backend, id) => backend.removeJobScheduler(id),
    getJobScheduler: (backend, id) => backend.getJobScheduler(id),
  });
}

/** @param {any} prototype */
function adaptUpsert(prototype) {
  override(prototype, (original) => ({
    async upsertJobScheduler(...args) {
      const job = await original.upsertJobScheduler.apply(this, args);
      // The script gives the id and the delay, but some versions expect only the id.
      if (Array.isArray(job?.id)) [job.id, job.delay] = job.id;
      return job;
    },
  }));
}

/** @param {any} prototype */
function adaptEarlyUpsert(prototype) {
  override(prototype, () => ({
    async upsertJobScheduler(key, { immediately, ...repeat }, name, data, options, how) {
      if (repeat.pattern && repeat.every) throw new Error('Both .pattern and .every options are defined for this repeatable job');
      const [count, now] = [(repeat.count ?? 0) + 1, Date.now()];
      if (count > (repeat.limit ?? Infinity) || now > (millisOf(repeat.endDate) ?? Infinity)) return undefined;
      const from = Math.max(now, options.prevMillis ?? 0, millisOf(repeat.startDate) ?? 0);
      const at = repeat.every ? from : await this.repeatStrategy(from, { ...repeat, immediately }, name);
      if (!at) return undefined;
      return addRun(this, { key, at, name, data, follows: !how.override, options: { ...options, repeat: { ...repeat, count } } });
    },
  }));
}

/**
 * The library gives a scheduler the shape of its version.
 * @param {any} owner
 * @param {Fields} scheduler
 */
const describe = (owner, scheduler) => owner.getSchedulerData({ hgetall: () => schedulerFields(/** @type {any} */ (scheduler)) }, scheduler.id, scheduler.nextAt);

/** @param {any} prototype */
function adaptReads(prototype) {
  delegate(prototype, itself, {
    async getJobSchedulers(backend, start = 0, end = -1, asc = false) {
      /** @type {Fields[]} */
      const schedulers = await backend.schedulers(start, end, asc);
      return Promise.all(schedulers.map((scheduler) => describe(this, scheduler)));
    },
    async getJobScheduler(backend, id) {
      const scheduler = await backend.scheduler(id);
      return scheduler && describe(this, scheduler);
    },
    getSchedulersCount: (backend) => backend.getJobSchedulersCount(),
    isJobScheduler: (backend, id) => backend.isJobScheduler(id),
  });
}

/** @param {import('./links').Library} library */
function adaptSchedulers({ JobScheduler, QueueBase, Scripts }) {
  const adaptChanges = addsJobInScript(Scripts.prototype) ? adaptUpsert : adaptEarlyUpsert;
  const adaptClass = (/** @type {object} */ prototype) => {
    if (!claim(prototype)) return;
    adaptChanges(prototype);
    adaptReads(prototype);
  };
  adaptScripts(Scripts.prototype);
  // The first versions with this class do not export it.
  if (JobScheduler) adaptClass(JobScheduler.prototype);
  else whenSet(QueueBase.prototype, '_jobScheduler', (_owner, scheduler) => adaptClass(Object.getPrototypeOf(scheduler)));
}

module.exports = { adaptSchedulers };
