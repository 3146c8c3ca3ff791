'use strict';
// The way from a job object of any library to its attempt. Each library makes a new object for each attempt.

/** @typedef {import('./attempt').Attempt} Attempt */

/** Each bundle of a program has its own copy of this package, so both keys are global. */
const ATTEMPT = Symbol.for('steadfast-bullmq.attempt');
/** The adapters of BullMQ 5 and Bull give their jobs this method. It returns a new attempt. */
const OPEN_ATTEMPT = Symbol.for('steadfast-bullmq.open-attempt');

/**
 * @param {any} job
 * @returns {Attempt}
 */
function attemptOf(job) {
  if (job?.[ATTEMPT]) return job[ATTEMPT];
  const attempt = job?.[OPEN_ATTEMPT]?.() ?? job?.backend?.openAttempt?.(job, job.token);
  if (!attempt) throw new TypeError('The first argument of `step` must be the job that a worker on Steadfast has given to its processor.');
  Object.defineProperty(job, ATTEMPT, { value: attempt });
  return attempt;
}

/** @param {any} job */
const hasSteps = (job) => job?.[ATTEMPT] !== undefined;

module.exports = { OPEN_ATTEMPT, attemptOf, hasSteps };
