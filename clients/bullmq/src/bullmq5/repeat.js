'use strict';
// The option `repeat`. Each repeatable job is a scheduler of the server, whose id is its key. The library computes keys and times.
const { override } = require('../adapter');
const { backendOf, delegate, itself, itsQueue } = require('./links');
const { NO_PATTERN, addRun } = require('./runs');
const { millisOf } = require('./shapes');

/** @typedef {import('./links').Library} Library */
/** @typedef {import('./links').Fields} Fields */

/** Marks the options of a job that a worker has taken, on their way through the library. */
const FOLLOWS = Symbol('follows');

/**
 * The job for this time, if the repeatable job has this rhythm. Redis leaves it as it is, so a restart keeps its count and repeats no promoted job.
 * @param {any} repeat
 * @param {string} key
 * @param {number} at
 * @param {Fields} wanted
 */
async function scheduledJob(repeat, key, at, { every, pattern, tz, endDate }) {
  const [scheduler, job] = await Promise.all([backendOf(repeat).scheduler(key), repeat.Job.fromId(repeat, `repeat:${key}:${at}`)]);
  if (scheduler?.nextAt === undefined || scheduler.nextAt < at) return undefined;
  const { everyMs, timeZone, endAt } = scheduler;
  return String([everyMs, scheduler.pattern, timeZone, endAt]) === String([every, pattern, tz, millisOf(endDate)]) ? job : undefined;
}

/** @param {Library} library */
function adaptAdding({ Repeat, Scripts }) {
  override(Repeat.prototype, (original) => ({
    addNextRepeatableJob(name, data, options, isNew) {
      // The server checks whether it still exists.
      return original.addNextRepeatableJob.call(this, name, data, { ...options, [FOLLOWS]: !isNew }, true);
    },
    updateRepeatableJob(name, data, options, how) {
      return original.updateRepeatableJob.call(this, name, data, { ...options, [FOLLOWS]: !how.override }, how);
    },
    async createNextJob(name, nextMillis, computedKey, { [FOLLOWS]: follows, ...options }, data, count, isImmediate) {
      // Another version may have made the key.
      const key = follows ? /^repeat:(.+):\d+$/s.exec(options.jobId)?.[1] : computedKey;
      if (key === undefined) return undefined;
      const scheduledAt = nextMillis + Math.max(options.repeat.offset ?? 0, 0);
      const kept = !follows && (await scheduledJob(this, key, scheduledAt, options.repeat));
      const at = isImmediate ? Date.now() : scheduledAt;
      return kept || addRun(this, { key, at, name, data, follows, options: { ...options, repeat: { ...options.repeat, count } } });
    },
  }));
  // These two only choose the key. `createNextJob` stores it together with the job.
  delegate(Scripts.prototype, itsQueue, {
    addRepeatableJob: async (backend, key, _at, _options, earlyKey) => ((await backend.isJobScheduler(earlyKey)) ? earlyKey : key),
    updateRepeatableJobMillis: async (_backend, _client, key) => key,
  });
}

/** As the versions with hashed keys list it. @param {Fields} scheduler */
function repeatableOf({ id, job, endAt, timeZone, pattern, everyMs, nextAt }) {
  const rhythm = { pattern: pattern && pattern !== NO_PATTERN ? pattern : null, every: everyMs?.toString() ?? null };
  return { key: id, name: job.name, endDate: endAt ?? null, tz: timeZone ?? null, ...rhythm, next: nextAt };
}

/** @param {Library} library */
function adaptRepeat(library) {
  adaptAdding(library);
  delegate(library.Scripts.prototype, itsQueue, {
    /** Later versions give the early key, and then the hashed one. 0 means that it has existed. */
    async removeRepeatable(backend, _jobId, ...keys) {
      for (const key of keys.filter(Boolean)) {
        if ((await backend.isJobScheduler(key)) && (await backend.removeJobScheduler(key)) === 0) return 0;
      }
      return 1;
    },
  });
  delegate(library.Repeat.prototype, itself, {
    async getRepeatableJobs(backend, start = 0, end = -1, asc = false) {
      /** @type {Fields[]} */
      const schedulers = await backend.schedulers(start, end, asc);
      return schedulers.map((it) => (this.getRepeatableData ? repeatableOf(it) : this.keyToData(it.id, it.nextAt)));
    },
    getRepeatableCount: (backend) => backend.getJobSchedulersCount(),
  });
}

module.exports = { adaptRepeat };
