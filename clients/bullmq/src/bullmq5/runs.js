'use strict';
// Adds the next run of a repeatable job, or of a scheduler in a version that does so with several commands. Here it is one call.
const { atFreeTime } = require('../adapter');
const { storable } = require('../convert');
const { Batch } = require('./adding');
const { backendOf } = require('./links');
const { millisOf } = require('./shapes');

/** @typedef {import('./links').Fields} Fields */
/**
 * @typedef {object} Run
 * @property {string} key The id of the scheduler.
 * @property {number} at
 * @property {string} name
 * @property {unknown} data
 * @property {Fields} options With `repeat`, and its `count`.
 * @property {boolean} follows Whether a worker has taken the job before it, whose id is in the options.
 */

/** The server wants a pattern or an interval, but a `repeatStrategy` needs neither. */
const NO_PATTERN = 'repeatStrategy';
const OF_ONE_RUN = ['repeat', 'jobId', 'delay', 'timestamp', 'prevMillis'];

/**
 * @param {any} backend
 * @param {Run} run
 * @param {Fields} job
 * @returns {Promise<[id: string, delay: number]>}
 */
async function upsert(backend, { key, at, name }, { data, opts }) {
  const { every, pattern, tz, startDate, endDate, limit } = opts.repeat;
  const times = every ? { every, startDate: at } : { pattern: pattern || NO_PATTERN, startDate };
  const template = Object.fromEntries(Object.entries(opts).filter(([option]) => !OF_ONE_RUN.includes(option)));
  return atFreeTime(at, (time) => backend.addJobScheduler(key, time, data, template, { name, tz, endDate, limit, ...times }, opts));
}

/** JSON would make `null` of these, and the library would stop after the first job. @param {Fields} repeat */
function checkEnd({ limit, endDate }) {
  if (Number.isNaN(limit)) throw new TypeError('The option repeat.limit must be a number, but is NaN');
  if (endDate && Number.isNaN(new Date(endDate).getTime())) throw new TypeError(`The option repeat.endDate must be a date, but is ${endDate}`);
}

/**
 * Returns the job, unless its scheduler is gone, or has gone on already.
 * @param {any} owner A `Repeat` or `JobScheduler`.
 * @param {Run} run
 */
async function addRun(owner, run) {
  const { key, at, name, data, options, follows } = run;
  if (!follows) checkEnd(options.repeat);
  const [backend, timestamp] = [backendOf(owner), Date.now()];
  const repeat = { ...options.repeat, startDate: millisOf(options.repeat.startDate), endDate: millisOf(options.repeat.endDate) };
  const ofRun = { jobId: undefined, delay: Math.max(at - timestamp, 0), timestamp, prevMillis: at, repeatJobKey: key };
  const job = new owner.Job(owner, name, data, { ...options, ...ofRun });
  // The library validates and encodes it.
  const batch = new Batch(backend);
  await job.addJob(batch);
  const [{ jobData }] = batch.entries;
  jobData.opts.repeat = repeat;
  if (follows) job.id = await backend.updateJobSchedulerNextMillis(key, at, jobData.data, storable(jobData.opts), options.jobId);
  else [job.id, job.delay] = await upsert(backend, run, jobData);
  job.opts.jobId = job.id;
  return job.id ? job : undefined;
}

module.exports = { NO_PATTERN, addRun };
