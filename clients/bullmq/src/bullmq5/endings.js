'use strict';
// The ways in which an attempt ends.
const { delegate, delegateAtOnce, itsQueue } = require('./links');
const { nextOf } = require('./shapes');
const { traced } = require('./traced');

/** @typedef {import('./links').Library} Library */

/** A backoff strategy returns it for "no further attempt". */
const NEVER = -1;
/** For `saveStacktrace`, of which only the change of the job object is wanted. */
const NOWHERE = new Proxy({}, { get: () => () => undefined });

/**
 * @param {Library} library
 * @param {any} job
 * @param {Error} error
 */
function retryDelayOf({ Backoffs, UnrecoverableError }, job, error) {
  const attempt = job.attemptsMade + 1;
  const isFinal = job.discarded || error instanceof UnrecoverableError || error?.name === 'UnrecoverableError';
  if (isFinal || !(attempt < job.opts.attempts)) return NEVER;
  return Backoffs.calculate(job.opts.backoff, attempt, error, job, job.queue.opts.settings?.backoffStrategy);
}

/** Early versions fail a job with a transaction of several scripts. @param {Library} library */
function adaptEarlyFailure(library) {
  delegate(library.Job.prototype, itsQueue, {
    async moveToFailed(backend, error, token, fetchNext = false) {
      this.failedReason = error?.message;
      this.saveStacktrace(NOWHERE, error);
      const fieldsToUpdate = { failedReason: this.failedReason, stacktrace: JSON.stringify(this.stacktrace) };
      const delay = await retryDelayOf(library, this, error);
      const ways = {
        fail: () => backend.moveToFailed(this, this.failedReason, this.opts.removeOnFail, token, fetchNext, fieldsToUpdate),
        delay: () => backend.moveToDelayed(this.id, Date.now(), delay, token, { fieldsToUpdate }),
        retry: () => backend.retryJob(this.id, this.opts.lifo, token, { fieldsToUpdate }),
      };
      const way = delay === NEVER ? 'fail' : delay ? 'delay' : 'retry';
      const outcome = await traced(this.queue, way, {}, ways[way]);
      if (way === 'fail') this.finishedOn = outcome.finishedOn;
      if (way === 'delay') this.delay = delay;
      this.attemptsMade++;
      return outcome?.result?.length > 0 ? nextOf(outcome.result) : undefined;
    },
  });
}

/** @param {Library} library */
function adaptEndings(library) {
  if (library.Job.prototype.saveStacktrace) adaptEarlyFailure(library);
  delegateAtOnce(library.Scripts.prototype, itsQueue, {
    // The job passes the result of these two on to `moveToFinished`.
    moveToCompletedArgs: (backend, job, json, ...rest) => ({ send: () => backend.moveToCompleted(job, JSON.parse(json ?? 'null'), ...rest) }),
    moveToFailedArgs: (backend, ...args) => ({ send: () => backend.moveToFailed(...args) }),
  });
  delegate(library.Scripts.prototype, itsQueue, {
    async moveToFinished(_backend, _id, report) {
      const { result, finishedOn } = await report.send();
      // The job reads its time from this place.
      report[this.moveToFinishedKeys.length + 1] = finishedOn;
      return nextOf(result);
    },
    async moveToDelayed(backend, id, from, delay, token, options) {
      const result = await backend.moveToDelayed(id, from, delay, token, options);
      return options?.fetchNext === undefined ? undefined : nextOf(result);
    },
    retryJob: (backend, ...args) => backend.retryJob(...args),
    moveToWaitingChildren: (backend, ...args) => backend.moveToWaitingChildren(...args),
    moveJobFromActiveToWait: (backend, id, token) => backend.moveJobFromActiveToWait(id, token),
  });
}

module.exports = { adaptEndings };
