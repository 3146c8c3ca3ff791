'use strict';
// Bull's values and those of the job protocol, in both directions.
const { jobJson, rulesOf, text, whole, withJson } = require('../convert');

/** @typedef {Record<string, any>} Fields The fields of a message of the protocol, or Bull's options. */

/** Bull runs jobs without a priority last, and the server first. So they get this one. */
const LAST = 2 ** 21 - 1;
const STALLED = 'job stalled more than allowable limit';
/** The states of the server that make up Bull's one list of waiting jobs, in their order. */
const WAITING = ['waiting', 'prioritized'];

/** @param {Fields} options */
function priorityOf({ priority, lifo, delay }) {
  if (Number(priority)) return whole(priority, LAST - 1) || 1;
  return lifo && !(delay > 0) ? 0 : LAST;
}

/** With a `groupKey`, Bull appends the group to the id. @param {unknown} id */
const groupOf = (id) => /[^:]*$/.exec(text(id))?.[0] || ':';

/**
 * What the server must know of a job's options.
 * @param {Fields} options
 * @returns {Fields}
 */
function bullRulesOf(options) {
  const { lifo, attempts, backoff, removeOnComplete, removeOnFail, then } = options;
  const rules = rulesOf({ lifo, attempts, removeOnComplete, removeOnFail, then, backoff: backoff?.type ? { type: backoff.type, delay: backoff.delay } : backoff });
  return Object.assign(rules, { priority: priorityOf(options), options });
}

/** The JSON of a new job. @param {any} job Bull's. */
function newJob(job) {
  const { opts, queue, debounceId } = job;
  const fields = bullRulesOf(opts);
  fields.name = text(job.name);
  fields.id = text(opts.jobId ?? '') || undefined;
  fields.addedAt = whole(job.timestamp);
  fields.delayMs = whole(job.delay) || undefined;
  if (debounceId) fields.deduplication = { id: text(debounceId), ttlMs: whole(opts.debounce.ttl) };
  if (queue.limiter?.groupKey && fields.id) fields.group = groupOf(fields.id);
  return withJson(fields, 'data', JSON.stringify(job.data || {}));
}

/**
 * The option `repeat` of a scheduler's job. The copy stores it in the words of BullMQ.
 * @param {Fields} repeat
 * @param {Fields} job
 */
function repeatOf({ pattern, ...repeat }, { schedulerId: key, name }) {
  const cron = repeat.cron ?? pattern;
  const afterName = key.slice(name.length + 1).split(':');
  const jobId = afterName.slice(0, cron ? -3 : -2).join(':') || undefined;
  return { jobId, ...repeat, cron, key };
}

/** Bull counts only the attempts whose handlers have failed. @param {Fields} job */
function failuresOf({ state, attemptsMade, error }) {
  const isUncounted = state === 'completed' || (state === 'failed' && error === STALLED);
  return isUncounted ? Math.max(attemptsMade - 1, 0) : attemptsMade;
}

/** What Bull's `Job.fromJSON` reads. @param {Fields} job The protocol's. */
function storedJob(job) {
  const json = jobJson(job);
  const { deduplication, ...options } = json.opts;
  if (deduplication) options.debounce ??= deduplication;
  if (options.repeat && job.schedulerId !== undefined) options.repeat = repeatOf(options.repeat, job);
  return {
    name: job.name,
    data: json.data,
    opts: JSON.stringify(options),
    progress: JSON.stringify(json.progress),
    delay: job.state === 'delayed' && job.attemptsStarted === 0 ? job.delayMs : 0,
    timestamp: job.addedAt,
    processedOn: job.startedAt,
    finishedOn: job.finishedAt,
    attemptsMade: failuresOf(job),
    failedReason: job.error,
    // Without it, Bull would throw and catch an error for each job.
    stacktrace: json.stacktrace ?? '[]',
    returnvalue: json.returnvalue,
    deid: job.deduplicationId,
  };
}

/**
 * A handler for a rejected call, which turns some refusals into what Bull's scripts return.
 * @template T
 * @param {Record<string, T>} values By the codes of the refusals.
 * @returns {(error: any) => T}
 */
const onRefusal = (values) => (error) => {
  if (!Object.hasOwn(values, error.code)) throw error;
  return values[error.code];
};

/**
 * A handler for a rejected call, which throws the error of Bull 4.16.
 * @param {unknown} id
 * @param {string} command
 * @returns {(error: any) => never}
 */
const asBull = (id, command) => (error) => {
  const messages = {
    'job-not-found': `Missing key for job ${id} ${command}`,
    'lock-lost': `Missing lock for job ${id} ${command}`,
    'wrong-state': `Job ${id} is not in the active state. ${command}`,
    'lock-mismatch': `Lock mismatch for job ${id}. Cmd ${command} from active`,
  };
  throw new Error(onRefusal(messages)(error));
};

module.exports = { LAST, STALLED, WAITING, asBull, bullRulesOf, groupOf, newJob, onRefusal, priorityOf, storedJob };
