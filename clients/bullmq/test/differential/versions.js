'use strict';
// Fits a sequence to what a version of BullMQ can do.

/** The class and method that an operation needs. */
const NEEDS = {
  addOnce: ['Queue', 'removeDeduplicationKey'],
  endDeduplication: ['Queue', 'removeDeduplicationKey'],
  limitConcurrency: ['Queue', 'removeGlobalConcurrency'],
  limitRate: ['Queue', 'setGlobalRateLimit'],
  holdBack: ['Queue', 'rateLimit'],
  endRateLimit: ['Queue', 'removeRateLimitKey'],
  upsert: ['Queue', 'upsertJobScheduler'],
  removeScheduler: ['Queue', 'upsertJobScheduler'],
  release: ['Job', 'moveToWait'],
  detach: ['Job', 'removeChildDependency'],
  removeChildren: ['Job', 'removeUnprocessedChildren'],
};

/** An early version is one before the job schedulers. */
const versionOf = (library) => ({ isFive: !library.createRedisBackend, isEarly: !library.Queue.prototype.upsertJobScheduler });

/** Without the operations and options that the library lacks. */
function fit(steps, library) {
  const { isFive, isEarly } = versionOf(library);
  const lacking = [...(isFive ? ['reschedule'] : []), ...(isEarly ? ['continueParentOnFailure', 'ignoreDependencyOnFailure'] : [])];
  const possible = steps.filter(({ op }) => !NEEDS[op] || library[NEEDS[op][0]].prototype[NEEDS[op][1]]);
  const plain = JSON.parse(JSON.stringify(possible, (name, value) => (lacking.includes(name) ? undefined : value)));
  // Its `moveToFailed` would take the next job, and not return it.
  return plain.map((step) => (isEarly && step.op === 'fail' ? { ...step, fetchNext: undefined } : step));
}

/** On Redis, most of its events lack `prev`, and `delay` has a fraction. */
const earlyEvent = (event) => ({ ...event, prev: undefined, delay: event.delay && Math.floor(event.delay) });

module.exports = { earlyEvent, fit, versionOf };
