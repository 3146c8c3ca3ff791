'use strict';
// Turns a scheduler of BullMQ, or a repeatable job of BullMQ 5 or Bull, into a scheduler of the protocol. It has no I/O.
const { createHash } = require('node:crypto');
const { getNextMillis } = require('bullmq');
const { rulesOf, text, whole } = require('../convert');
const { dataOf, dueAtOf, lasting, optionsOf } = require('./translate');

/** @typedef {import('./redis-queue').Stored} Stored */
/** @typedef {import('./translate').Fields} Fields */
/**
 * @typedef {object} Schedule
 * @property {string} id
 * @property {string} name
 * @property {string} data
 * @property {Fields} options Those of its jobs.
 * @property {Fields} repeat BullMQ's options of a scheduler. Their `limit` includes the next job.
 * @property {number} at The time of its next job.
 * @property {boolean} isLegacy It was added with the option `repeat`.
 */

/** BullMQ 5 makes the key of a repeatable job with MD5, or with another hash function of the program's choice. */
const HASHED_KEY = /^[\da-f]{32,}$/;
/** Bull and early versions of BullMQ 5 join the name, the job id, the end, perhaps the zone, and the pattern or interval. */
const JOINED_KEY = /:.*:\d*:(.*:)?(\d+|.* .*)$/s;

/**
 * Whether a scheduler on Steadfast can be the new form of a repeatable job. Another repeatable job, which may only differ in its job
 * id, is none. But a later BullMQ 5 hashes the key of an earlier one.
 * @param {string} id
 * @param {string} key
 */
function mayReplace(id, key) {
  return HASHED_KEY.test(id) ? id === createHash('md5').update(key).digest('hex') : !JOINED_KEY.test(id);
}

/** @param {string | number | undefined} date */
const millisOf = (date) => (date ? new Date(/^\d+$/.test(String(date)) ? Number(date) : date).getTime() : undefined);

/**
 * The key of the scheduler that has added a job. Old versions do not store it, but make it of the job's options.
 * @param {Stored} job
 * @param {Map<string, number>} times By the keys of the schedulers that exist.
 * @returns {string | undefined}
 */
function schedulerOf({ id, fields }, times) {
  if (fields.rjk || !id.startsWith('repeat:')) return fields.rjk;
  const { key, jobId = '', endDate, tz = '', cron, pattern = cron, every } = optionsOf(fields.opts).repeat ?? {};
  const start = `${fields.name}:${jobId}:${millisOf(endDate) ?? ''}`;
  return [key, `${start}:${tz}:${pattern ?? every}`, `${start}:${every}`].find((key) => times.has(key));
}

/**
 * The time that a job of a scheduler is for.
 * @param {Stored} job
 */
const timeOf = ({ id }) => Number(id.slice(id.lastIndexOf(':') + 1));

/**
 * Whether the job of an interval is due `offset` after the time in its id. Later versions have the offset in that time.
 * @param {Stored} job
 * @param {number} every
 * @param {number} offset
 */
function lacksOffset(job, every, offset) {
  return timeOf(job) % every === 0 && !(job.state === 'delayed' && dueAtOf(job) < timeOf(job) + offset / 2);
}

/**
 * A repeatable job has no template: each job hands its data and options on to the next one. Only a scheduler has the count `ic`
 * from its beginning. A repeatable job gets one when it runs, and then only its key tells it apart.
 * @param {string} id
 * @param {Record<string, string | undefined>} hash The scheduler's.
 * @param {Stored} next
 * @returns {Schedule}
 */
function scheduleOf(id, hash, next) {
  const isLegacy = hash.ic === undefined || (HASHED_KEY.test(id) && hash.opts === undefined);
  const { attempts, ...ofJob } = optionsOf(next.fields.opts);
  const inherited = { ...lasting(ofJob, 'jobId', 'delay', 'timestamp'), ...(attempts && { attempts }) };
  const { cron, pattern = cron, every, tz, utc, limit, count = 1, offset, startDate, endDate, key, jobId } = { ...hash, ...ofJob.repeat };
  const rhythm = every ? { every: whole(Number(every)) } : { pattern, tz: tz || undefined, utc, startDate: millisOf(startDate) };
  return {
    id: text(id),
    name: text((isLegacy ? next.fields.name : hash.name) ?? ''),
    data: dataOf((isLegacy ? undefined : hash.data) ?? next.fields.data),
    options: hash.opts ? optionsOf(hash.opts) : inherited,
    repeat: { ...rhythm, cron, key, jobId, endDate: millisOf(endDate), limit: limit ? Number(limit) - count + 1 : undefined },
    at: timeOf(next) + (every && lacksOffset(next, Number(every), whole(offset)) ? whole(offset) : 0),
    isLegacy,
  };
}

/**
 * Whether BullMQ can read the pattern without a `repeatStrategy` of the program.
 * @param {Schedule} schedule
 */
function isStandard({ repeat }) {
  try {
    if (!repeat.every) getNextMillis(Date.now(), { ...repeat, endDate: undefined });
    return true;
  } catch {
    return false;
  }
}

/**
 * The schedule without its next job, and without its times up to `after`. Nothing if it has ended then.
 * @param {Schedule} schedule
 * @param {number} after
 * @returns {Schedule | undefined}
 */
function rest(schedule, after) {
  const { at: last, repeat } = schedule;
  const from = Math.max(last, after);
  const at = repeat.every ? last + repeat.every * (1 + Math.floor((from - last) / repeat.every)) : getNextMillis(from, { ...repeat, endDate: undefined });
  if (at === undefined || repeat.limit <= 1 || at > repeat.endDate) return undefined;
  return { ...schedule, at, repeat: { ...repeat, limit: repeat.limit && repeat.limit - 1 } };
}

/**
 * The arguments of `upsertScheduler`, and the job that goes with them. With `nextOptions`, BullMQ's workers add the further jobs.
 * @param {Schedule} schedule
 */
function upsertOf({ id, name, data, options, repeat, at }) {
  const { every, pattern, tz, startDate, endDate, limit } = repeat;
  const times = every ? { everyMs: every, startAt: at } : { pattern, timeZone: tz, startAt: startDate, nextAt: at };
  const ofJob = { timestamp: Date.now(), repeatJobKey: id, prevMillis: at, repeat: { ...repeat, count: 1 } };
  const args = { id, ...times, endAt: endDate, limit, nextOptions: { ...options, ...ofJob } };
  return { args, job: { fields: { ...rulesOf(options), name }, data } };
}

module.exports = { isStandard, mayReplace, rest, scheduleOf, schedulerOf, timeOf, upsertOf };
