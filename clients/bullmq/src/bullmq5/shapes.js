'use strict';
// Jobs and options as BullMQ 5 has them in Redis, and as the backend has them. The server stores those of BullMQ 6, so that the
// versions can share a queue.

/** @typedef {import('./links').Fields} Fields */

const PARENT_FLAGS = { fpof: 'failParentOnFailure', cpof: 'continueParentOnFailure', idof: 'ignoreDependencyOnFailure', rdof: 'removeDependencyOnFailure' };
const LONG_NAMES = new Map(Object.entries({ ...PARENT_FLAGS, de: 'deduplication', kl: 'keepLogs' }));

/** @param {Date | string | number | undefined} date */
const millisOf = (date) => (date ? new Date(date).getTime() : undefined);

/** Options with their full names. @param {Fields} short */
function expand(short) {
  /** @type {Fields} */
  const options = {};
  for (const [name, value] of Object.entries(short)) {
    if (value === undefined) continue;
    if (name === 'tm') options.telemetry = { ...options.telemetry, metadata: value };
    else if (name === 'omc') options.telemetry = { ...options.telemetry, omitContext: value };
    else options[LONG_NAMES.get(name) ?? name] = value;
  }
  return options;
}

/** The versions have different full names for these options. @param {Fields} options */
function shorten(options) {
  if (!options.deduplication && !options.telemetry) return options;
  const { deduplication, telemetry, ...rest } = options;
  return { ...rest, de: deduplication, tm: telemetry?.metadata, omc: telemetry?.omitContext };
}

/**
 * A job for the backend to add. Early versions only say in the options what its failure does to its parent.
 * @param {Fields} json
 * @param {Fields} short Its options.
 */
function newJobOf({ name, data, timestamp, parent, parentKey }, short) {
  const flag = parent && Object.keys(PARENT_FLAGS).find((flag) => short[flag]);
  return { name, data, timestamp, parentKey, parent: flag ? { ...parent, [flag]: true } : parent, opts: expand(short) };
}

/** What `Job.fromJSON` reads. @param {Fields} job As the backend returns it. */
const rawOf = (job) => ({
  name: job.name,
  data: job.data,
  opts: JSON.stringify(shorten(job.opts)),
  progress: JSON.stringify(job.progress),
  delay: String(job.delay),
  priority: String(job.priority),
  timestamp: String(job.timestamp),
  processedOn: job.processedOn?.toString(),
  finishedOn: job.finishedOn?.toString(),
  failedReason: job.failedReason,
  // Without it, early versions throw and catch an error for each job.
  stacktrace: job.stacktrace ?? '[]',
  returnvalue: job.returnvalue,
  parentKey: job.parentKey,
  parent: job.parent && JSON.stringify(job.parent),
  ats: String(job.attemptsStarted),
  atm: String(job.attemptsMade),
  stc: String(job.stalledCounter),
  rjk: job.repeatJobKey,
  deid: job.deduplicationId,
  defa: job.deferredFailure,
  pb: job.processedBy,
});

/** @param {any[]} taken The job that a call has taken, its id and two delays. */
const nextOf = (taken = []) => (taken[0] ? [rawOf(taken[0]), ...taken.slice(1)] : taken);

module.exports = { expand, millisOf, newJobOf, nextOf, rawOf };
