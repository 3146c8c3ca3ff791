'use strict';
// The kinds of sequences. `weights` says how often each operation comes.
//
// With a `concurrency`, real Workers take the jobs, and the clock is the real one. Those profiles lack the operations that take
// several commands on Redis, such as `addBulk`, because a worker could come between them.
const { HOUR } = require('./time');

const REPORTS = { complete: 9, fail: 7, retry: 3, remove: 2 };
const BY_HAND = { ...REPORTS, take: 15, stall: 2 };
const PAUSES = { pause: 1, resume: 2 };
const FLOWS = { flow: 7, addChild: 3, add: 2, awaitChildren: 3, detach: 1, removeChildren: 1, retryJobs: 1, drain: 0.4, clean: 1, promote: 1.5 };
const CHANGES = { promote: 2, changePriority: 2, postpone: 2, release: 2, drain: 0.7, clean: 2, retryJobs: 1, log: 2, progress: 1, changeData: 1 };
const DEDUPLICATION = { addOnce: 16, endDeduplication: 1, promote: 2, postpone: 1, release: 1, drain: 0.7, clean: 1, retryJobs: 1 };
const LIMITS = { ...PAUSES, add: 14, limitConcurrency: 2, limitRate: 2, endRateLimit: 3, release: 3 };
const SCHEDULERS = { ...PAUSES, upsert: 6, removeScheduler: 1.5, promote: 2, drain: 1, clean: 1, postpone: 1, add: 1 };

const PROFILES = {
  plain: { weights: { ...BY_HAND, ...CHANGES, ...PAUSES, add: 14, addBulk: 2, changeDelay: 1, promoteJobs: 0.5, obliterate: 0.4, read: 5 } },
  flows: { queues: ['a', 'b'], weights: { ...BY_HAND, ...FLOWS, changePriority: 0.5, obliterate: 0.2 } },
  // The news of a child reaches another tag without the fake time.
  tags: { hasRealClock: true, hasTags: true, queues: ['{one}a', '{two}b'], weights: { ...BY_HAND, ...FLOWS } },
  deduplication: { weights: { ...BY_HAND, ...DEDUPLICATION, obliterate: 0.2 } },
  schedulers: { weights: { ...BY_HAND, ...SCHEDULERS, promoteJobs: 0.3, changeDelay: 0.5, obliterate: 0.2 } },
  limits: { weights: { ...BY_HAND, ...LIMITS, holdBack: 0.3, read: 3 } },
  limiter: { limiter: { max: 2, duration: HOUR }, weights: { ...BY_HAND, ...LIMITS, holdBack: 1 } },
  'plain-workers': { concurrency: 2, weights: { ...REPORTS, ...CHANGES, ...PAUSES, add: 16, crash: 1 } },
  'flows-workers': { concurrency: 1, queues: ['a', 'b'], weights: { ...REPORTS, ...FLOWS, crash: 1 } },
  'deduplication-workers': { concurrency: 1, weights: { ...REPORTS, ...DEDUPLICATION, crash: 1 } },
  'schedulers-workers': { concurrency: 1, weights: { ...REPORTS, ...SCHEDULERS, promote: 8, crash: 1 } },
  'limits-workers': { concurrency: 3, weights: { ...REPORTS, ...LIMITS } },
};

const profileOf = (name) => ({ queues: ['a'], hasRealClock: PROFILES[name].concurrency !== undefined, ...PROFILES[name] });

module.exports = { PROFILES, profileOf };
