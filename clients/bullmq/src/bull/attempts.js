'use strict';
// The locks of Bull's jobs, and the reports that end an attempt.
const { adapts, override } = require('../adapter');
const { keepOf, metricsMinutesOf, text, whole, withJson } = require('../convert');
const { OPEN_ATTEMPT } = require('../steps/of-job');
const { asBull, onRefusal } = require('./convert');
const { sessionOf } = require('./session');

/** The server cuts errors and stack traces, too, but a call has a limit. */
const KEPT = { length: 32 << 10, traces: 100 };
/** With this delay, a backoff strategy fails a job for good. */
const NO_RETRY = -1;
/** Bull's `_saveAttempt` updates the job, and writes to this. The report has the same fields. */
const NOWHERE = { hmset() {}, saveStacktrace() {} };

/** @param {unknown} value */
const cut = (value) => text(String(value ?? '').slice(0, KEPT.length));

/** @type {import('../adapter').Method} */
async function moveToCompleted(job, json, remove, ignoresLock, notFetch) {
  const { queue } = job;
  const session = sessionOf(queue);
  const fields = { id: text(job.id), keep: keepOf(remove), metricsMinutes: metricsMinutesOf(queue.metrics) };
  /** @param {object} [next] */
  const complete = (next) => session.locks.end(fields.id, ignoresLock, (token) => session.reporter.call('complete', withJson({ token, next, ...fields }, 'result', json)), job);
  try {
    if (!(notFetch || queue.paused || queue.closing || queue.limiter)) return (await session.taker().takeWith(complete)) ?? 0;
    await complete();
    return 0;
  } catch (/** @type {any} */ error) {
    // Another attempt would do the work again, and its result would be too large again.
    if (error.code === 'too-large') job.discard();
    return asBull(job.id, 'finished')(error);
  }
}

/**
 * @param {any} job It has counted the attempt.
 * @param {any} error
 * @param {number | undefined} delayMs Until the next attempt.
 * @param {boolean} ignoresLock
 */
async function fail(job, error, delayMs, ignoresLock) {
  const { locks, reporter } = sessionOf(job.queue);
  const isFinal = delayMs === NO_RETRY;
  if (isFinal) job.finishedOn = Date.now();
  const fields = {
    id: text(job.id),
    error: cut(error.message),
    stackTraces: job.stacktrace.slice(-KEPT.traces).map(cut),
    errorType: /^\w{1,200}$/.exec(error.name ?? '')?.[0],
    isTimeout: Boolean(job.opts.timeout) && error.name === 'TimeoutError',
    ...(isFinal ? { noRetry: true, keep: keepOf(job.opts.removeOnFail) } : { retryInMs: whole(delayMs) }),
    metricsMinutes: metricsMinutesOf(job.queue.metrics),
  };
  const retry = delayMs ? 'delayed' : 'retry';
  await locks.end(fields.id, ignoresLock, (token) => reporter.call('fail', { ...fields, token }), job).catch(asBull(job.id, isFinal ? 'failed' : retry));
}

/** @type {import('../adapter').Method} */
async function moveToDelayed(queue, jobId, timestamp, ignoresLock) {
  const { locks, reporter } = sessionOf(queue);
  const id = text(jobId);
  try {
    await locks.end(id, ignoresLock, (token) => reporter.call('postpone', { id, token, delayMs: whole(timestamp - Date.now()) }));
  } catch (error) {
    const locked = `Job ${id} was locked`;
    const reasons = { 'job-not-found': `Missing Job ${id}`, 'lock-lost': locked, 'lock-mismatch': locked, 'wrong-state': `Job ${id} was not active` };
    throw new Error(`${onRefusal(reasons)(error)} when trying to move from active to delayed`, { cause: error });
  }
}

/** @param {import('./index').Bull} bull */
function adaptAttempts({ Job, scripts, backoffs }) {
  Job.prototype[OPEN_ATTEMPT] = function () {
    const session = adapts() ? sessionOf(this.queue) : undefined;
    return session?.reporter.openAttempt(this, session.locks.ownTokenOf(this), () => this.discard());
  };
  override(scripts, () => ({
    moveToCompleted,
    moveToDelayed,
    takeLock: async (queue, job) => Number(await sessionOf(queue).locks.take(text(job.id))),
    extendLock: async (queue, id, duration) => Number(await sessionOf(queue).locks.extend(text(id), duration ?? queue.settings.lockDuration)),
    releaseLock: async (queue, id) => Number(await sessionOf(queue).locks.release(text(id))),
  }));
  override(Job.prototype, () => ({
    async moveToFailed(thrown, ignoresLock) {
      const error = thrown || { message: 'Unknown reason' };
      const { attempts, backoff } = this.opts;
      this.failedReason = error.message;
      this._saveAttempt(NOWHERE, error);
      const mayRetry = this.attemptsMade < attempts && !this._discarded;
      const strategies = this.queue.settings.backoffStrategies;
      const delayMs = mayRetry ? await backoffs.calculate(backoff, this.attemptsMade, strategies, error, backoff?.options ?? null) : NO_RETRY;
      await fail(this, error, delayMs, ignoresLock);
    },
  }));
}

module.exports = { adaptAttempts };
