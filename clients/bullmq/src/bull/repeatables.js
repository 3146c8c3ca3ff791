'use strict';
// A repeatable job is a scheduler whose id is its key. Bull still computes the keys and the times: its methods run on a view of the
// queue, whose client only hands over what they have computed.
const { atFreeTime, override } = require('../adapter');
const { text, whole, wholeIfSet, withJson } = require('../convert');
const { bullRulesOf } = require('./convert');
const { backendOf, sessionOf } = require('./session');

/** @typedef {import('./convert').Fields} Fields */

/** A view with this function gets the job that Bull wants to add. */
const SCHEDULE = Symbol('schedule');

/**
 * @param {any} queue
 * @param {object} client
 */
const viewOf = (queue, client) => Object.create(queue, { client: { value: client } });

/** With `pattern`, a worker of BullMQ can go on, too. @param {Fields} options */
const storedOptions = (options) => ({ ...options, repeat: { ...options.repeat, pattern: options.repeat.cron } });

/**
 * The arguments of `upsertScheduler`.
 * @param {string} key
 * @param {any} job The first one.
 * @param {number} at
 */
function schedulerOf(key, { name, data, opts }, at) {
  const { repeat } = opts;
  const times = repeat.every ? { everyMs: whole(repeat.every) || 1, startAt: at } : { pattern: repeat.cron || '* * * * *', timeZone: repeat.tz || undefined, nextAt: at };
  const endAt = repeat.endDate ? whole(new Date(repeat.endDate).getTime()) : undefined;
  const options = { ...opts, repeat: undefined, prevMillis: undefined, jobId: undefined, delay: undefined, timestamp: undefined };
  const template = withJson({ ...bullRulesOf(opts), options, name: text(name) }, 'data', JSON.stringify(data || {}));
  return withJson({ id: key, ...times, endAt, limit: wholeIfSet(repeat.limit), nextOptions: storedOptions(opts) }, 'job', template);
}

/**
 * Returns the id of the next job. As on Redis, nothing changes if the job for that time exists, so a restart keeps the count.
 * @param {string} key
 * @param {any} job
 */
async function start(key, job) {
  const backend = backendOf(job.queue);
  const [exists, same] = await Promise.all([backend.isJobScheduler(key), backend.job(`repeat:${key}:${job.opts.prevMillis}`)]);
  if (exists && same) return same.id;
  return (await atFreeTime(whole(job.opts.prevMillis), (at) => backend.call('upsertScheduler', schedulerOf(key, job, at)))).id;
}

/**
 * Returns the id of the next job, unless the scheduler is gone or has one.
 * @param {Fields} taken The options of the job that a worker has taken.
 * @param {any} job
 */
async function advance({ repeat, jobId }, { queue, opts }) {
  if (!repeat.key || !jobId) return undefined;
  const args = { id: repeat.key, jobId, nextAt: whole(opts.prevMillis), options: storedOptions(opts) };
  return (await sessionOf(queue).reporter.call('advanceScheduler', args)).id;
}

/**
 * @param {any} queue
 * @param {unknown} key
 */
async function stop(queue, key) {
  await backendOf(queue).removeJobScheduler(key);
  return null;
}

/** @type {Parameters<typeof override>[1]} */
const listAndRemove = (original) => ({
  async removeRepeatable(...args) {
    await this.isReady();
    const view = viewOf(this, { removeRepeatable: (/** @type {string[]} */ ...keys) => stop(this, keys[3]) });
    return sessionOf(this).inOrder(() => original.removeRepeatable.apply(view, args), 'stop');
  },
  async removeRepeatableByKey(key) {
    if (typeof key !== 'string') throw new TypeError(`The key of a repeatable job must be a string, but is ${key}`);
    await this.isReady();
    return sessionOf(this).inOrder(() => stop(this, key), 'stop');
  },
  getRepeatableJobs(first, last, asc) {
    const list = () => backendOf(this).getJobSchedulersRange(Number(first || 0), Number(last || -1), asc);
    return original.getRepeatableJobs.call(viewOf(this, { zrange: list, zrevrange: list }), first, last, asc);
  },
  getRepeatableCount() {
    return backendOf(this).getJobSchedulersCount();
  },
});

/** @param {import('./index').Bull} bull */
function adaptRepeatables({ Queue, Job }) {
  override(Queue.prototype, listAndRemove);
  override(Job, (original) => ({ create: (queue, ...args) => (queue[SCHEDULE] ? queue[SCHEDULE](...args) : original.create(queue, ...args)) }));
  override(Queue.prototype, (original) => ({
    nextRepeatableJob(name, data, options, isNew) {
      let key = '';
      const view = viewOf(this, { zadd: async (/** @type {unknown[]} */ ...args) => (key = text(args[2])) });
      view[SCHEDULE] = async (/** @type {unknown[]} */ ...args) => {
        const job = new Job(this, ...args);
        job.id = await (isNew ? start(key, job) : advance(options, job));
        job.opts.jobId = job.id;
        return job.id && job;
      };
      const schedule = async () => original.nextRepeatableJob.call(view, name, data, options, true);
      if (isNew) sessionOf(this).limitEvents();
      return isNew ? sessionOf(this).inOrder(schedule, 'add') : schedule();
    },
  }));
}

module.exports = { adaptRepeatables };
