'use strict';
// BullMQ's values and those of the job protocol, in both directions.

const PREFIX = 'bull';
const COUNT_MAX = 2 ** 32 - 1;
/** Redis stores no event of Bull, and events have the results of removed jobs. So they go soon, once the listeners have read them. */
const BULL_EVENTS_AGE_MS = 10_000;
/** The server keeps the metrics of a year at most. */
const METRICS_MINUTES_MAX = 366 * 24 * 60;

const ON_FAILURE = { fpof: 'fail', cpof: 'continue', idof: 'ignore', rdof: 'forget' };

/** The server's name of the queue `prefix:name`. */
const queueOf = (qualified) => (qualified.lastIndexOf(':') === PREFIX.length && qualified.startsWith(PREFIX) ? qualified.slice(PREFIX.length + 1) : qualified);
const qualify = (queue) => (queue.includes(':') ? queue : `${PREFIX}:${queue}`);
const keyOf = ({ queue, id }) => `${qualify(queue)}:${id}`;

/** BullMQ takes any number, the protocol only whole ones. */
const whole = (value, max = Number.MAX_SAFE_INTEGER) => Math.min(Math.max(Math.round(value) || 0, 0), max);
const wholeIfSet = (value, max) => (value === undefined || value === null ? undefined : whole(value, max));
/** A text that was cut in the middle of a character is no Unicode. */
const text = (value) => String(value).toWellFormed();

/** The JSON of an object with one more field, whose value is JSON already. */
const withJson = (fields, name, json) => {
  const head = JSON.stringify(fields);
  return `${head.slice(0, -1)}${head.length > 2 ? ',' : ''}"${name}":${json ?? 'null'}}`;
};

/** From `removeOnComplete` or `removeOnFail`. */
function keepOf(remove) {
  if (remove === undefined || remove === null) return undefined;
  const { count, age, limit } = typeof remove === 'object' ? remove : { count: remove === true ? 0 : remove === false ? -1 : remove };
  return { count: count >= 0 ? wholeIfSet(count) : undefined, ageMs: wholeIfSet(age && age * 1000), limit: wholeIfSet(limit, COUNT_MAX) };
}

const removeOf = (keep) => keep && { count: keep.count, age: keep.ageMs && keep.ageMs / 1000 };

/** As on Redis: without a number for both, or without a duration, there is no limit, and each window lets at least one job begin. */
function rateLimitOf(limit) {
  const [max, durationMs] = [Math.ceil(parseFloat(limit?.max)), Math.floor(Math.abs(limit?.duration))];
  return max < Infinity && durationMs > 0 ? { max: whole(max) || 1, durationMs: whole(durationMs) } : undefined;
}

const limitsOf = (group) => group && { concurrency: wholeIfSet(group.concurrency), rateLimit: rateLimitOf(group.limit) };
/** The server refuses a worker with a concurrency of 0, which is what an unset variable gives. */
const workerLimitsOf = (group) => limitsOf(group && { ...group, concurrency: whole(group.concurrency) || undefined });
const metricsMinutesOf = (metrics) => wholeIfSet(metrics?.maxDataPoints, METRICS_MINUTES_MAX);
/** On Redis, a job with a negative priority is a prioritized one, and goes before the other prioritized ones. */
const priorityOf = (priority) => (priority < 0 ? 1 : whole(priority, COUNT_MAX));

const hasInfinity = (value) => value === Infinity || (typeof value === 'object' && value !== null && !value.toJSON && Object.values(value).some(hasInfinity));
const toFinite = (_, value) => (value === Infinity ? Number.MAX_SAFE_INTEGER : value);
/** The options of a job as they are stored. JSON would turn `Infinity` into `null`, which means none. */
const storable = (options) => (hasInfinity(options) ? JSON.parse(JSON.stringify(options, toFinite)) : options);

/** What the server must know of a job's options. Workers in other languages follow these, too. */
function rulesOf(options) {
  const { priority, lifo, attempts, backoff, group, then } = options;
  const { type, delay, jitter } = typeof backoff === 'number' ? { delay: backoff } : (backoff ?? {});
  return {
    priority: priorityOf(priority) || undefined,
    lifo: lifo ? true : undefined,
    attempts: whole(attempts, COUNT_MAX) || undefined,
    backoff: delay ? { delayMs: whole(delay), exponential: type === 'exponential', jitter: Math.min(Math.max(Number(jitter), 0), 1) || undefined } : undefined,
    keepCompleted: keepOf(options.removeOnComplete),
    keepFailed: keepOf(options.removeOnFail),
    group: group?.id === undefined ? undefined : text(group.id),
    groupSizeMax: wholeIfSet(group?.maxSize),
    then,
    options: storable(options),
  };
}

/** The JSON of a new job. `more` has further fields. */
function newJob({ name, data, opts, parent, timestamp }, id, more) {
  const fields = rulesOf(opts);
  fields.name = text(name ?? '');
  fields.id = id ? text(id) : undefined;
  fields.addedAt = whole(timestamp);
  if (typeof opts.delay === 'number' && opts.delay > 0) fields.delayMs = whole(opts.delay);
  if (opts.deduplication) {
    const { id, ttl, extend, replace, reschedule, keepLastIfActive } = opts.deduplication;
    const flags = { extend: !!extend, replace: !!replace, reschedule: !!reschedule, keepLastIfActive: !!keepLastIfActive };
    fields.deduplication = { id: text(id), ttlMs: whole(ttl), ...flags };
  }
  if (parent) {
    const flag = Object.keys(ON_FAILURE).find((flag) => parent[flag]);
    fields.parent = { queue: queueOf(parent.queueKey), id: text(parent.id), onFailure: ON_FAILURE[flag] };
  }
  return withJson(more ? Object.assign(fields, more) : fields, 'data', data);
}

/** The options of a job that another client has added. */
function optionsOf({ attempts, backoff, priority, lifo, group, keepCompleted, keepFailed }) {
  return {
    attempts,
    ...(backoff && { backoff: { type: backoff.exponential ? 'exponential' : 'fixed', delay: backoff.delayMs, jitter: backoff.jitter } }),
    ...(priority && { priority }),
    ...(lifo && { lifo }),
    ...(group && { group: { id: group } }),
    ...(keepCompleted && { removeOnComplete: removeOf(keepCompleted) }),
    ...(keepFailed && { removeOnFail: removeOf(keepFailed) }),
  };
}

/** The server chooses the time of a scheduler's job, so the options that BullMQ has made for it lack that. */
function withSchedule(options, { id, schedulerId, addedAt }) {
  if (schedulerId === undefined) return options;
  const at = Number(id.slice(id.lastIndexOf(':') + 1));
  // The worker computes the next time of a pattern from `prevMillis`.
  return { ...options, jobId: id, delay: whole(at - addedAt), ...(options.prevMillis && { prevMillis: at }) };
}

/** Options that were stored with `attempts: Infinity` have `null` there. */
const withAttempts = (options, { attempts }) => (options.attempts === null && attempts === COUNT_MAX ? { ...options, attempts: Number.MAX_SAFE_INTEGER } : options);

/** BullMQ's `JobJson`. The protocol leaves out a value that is `null`. */
function jobJson(job) {
  const { parent, options } = job;
  const flag = parent && Object.keys(ON_FAILURE).find((flag) => ON_FAILURE[flag] === parent.onFailure);
  return {
    id: job.id,
    name: job.name,
    data: JSON.stringify(job.data ?? (options ? null : {})),
    opts: options ? withSchedule(withAttempts(options, job), job) : optionsOf(job),
    progress: job.progress ?? 0,
    delay: job.delayMs,
    priority: job.priority,
    timestamp: job.addedAt,
    attemptsStarted: job.attemptsStarted,
    attemptsMade: job.attemptsMade,
    stalledCounter: job.stalledCount,
    finishedOn: job.finishedAt,
    processedOn: job.startedAt,
    // With this key, the worker adds the next job. The server does that for the schedulers of other clients.
    repeatJobKey: options?.repeat && job.schedulerId,
    deduplicationId: job.deduplicationId,
    failedReason: job.error,
    deferredFailure: job.failedChild ? `child ${keyOf(job.failedChild)} failed` : job.deferredError,
    stacktrace: job.stackTraces.length > 0 ? JSON.stringify(job.stackTraces) : undefined,
    returnvalue: job.state === 'completed' || job.result !== undefined ? JSON.stringify(job.result ?? null) : undefined,
    parentKey: parent && keyOf(parent),
    parent: parent && { id: parent.id, queueKey: qualify(parent.queue), ...(flag && { [flag]: true }) },
    processedBy: job.worker,
  };
}

/** An entry of a Redis stream: names and values in turn, all texts. */
function eventFields({ event, jobId, previous, name, data, error, dueAt, count, deduplicationId, deduplicatedJobId }) {
  const json = JSON.stringify(data ?? null);
  const fields = {
    event,
    jobId,
    name,
    deduplicationId,
    deduplicatedJobId,
    failedReason: error,
    delay: dueAt,
    [event === 'retries-exhausted' ? 'attemptsMade' : 'count']: count,
    ...(jobId === undefined ? data : event === 'completed' ? { returnvalue: json } : event === 'progress' && { data: json }),
    ...(previous && { prev: event === 'removed' && previous === 'waiting' ? 'wait' : previous }),
  };
  const asText = (value) => (typeof value === 'object' ? JSON.stringify(value) : String(value));
  return Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : [name, asText(value)]));
}

/** The hash that Redis would have for a scheduler. */
function schedulerFields({ job, count, limit, startAt, endAt, timeZone, pattern, everyMs, offsetMs }) {
  const unlessEmpty = (value) => [JSON.stringify(value ?? {})].find((json) => json !== '{}');
  const times = { startDate: startAt, endDate: endAt, tz: timeZone, pattern, every: everyMs, offset: offsetMs ?? 0 };
  const fields = { name: job.name, ic: count, limit, ...times, data: unlessEmpty(job.data), opts: unlessEmpty(job.options) };
  return Object.fromEntries(Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]])));
}

module.exports = {
  BULL_EVENTS_AGE_MS, COUNT_MAX, PREFIX, eventFields, jobJson, keepOf, keyOf, limitsOf, metricsMinutesOf, newJob, priorityOf, queueOf, rateLimitOf, rulesOf,
  schedulerFields, storable, text, whole, wholeIfSet, withJson, workerLimitsOf,
};
