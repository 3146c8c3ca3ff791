'use strict';
// A small sequence for each listed difference. A step is its operation, or has it as `op`. Unless it says otherwise, it follows the step
// before it, and is on the queue `a` and on the first job that fits.
const { HOUR, START } = require('../time');

const add = (opts = {}) => ({ op: 'add', opts });
const once = (deduplication, opts) => ({ op: 'addOnce', opts: { ...opts, deduplication: { id: 'd', ...deduplication } } });
const node = (key, opts, ...children) => ({ queueName: key.split('/')[0], opts: { jobId: key.split('/')[1], ...opts }, ...(children.length > 0 && { children }) });
const flow = (...tree) => ({ op: 'flow', tree: node(...tree) });
const upsert = (repeat, more) => ({ op: 'upsert', id: 's', repeat, opts: {}, ...more });
const tagged = (op) => ({ op, queue: '{one}a' });
const KEEP = { keepLastIfActive: true };
const HOURLY = { pattern: '0 * * * *' };

const EXAMPLES = {
  'priority-kept': ['plain', add({ priority: 1 }), 'take', 'stall'],
  'promoted-delay': ['plain', add({ delay: HOUR }), 'promoteJobs'],
  'rate-limit-for-all': ['limits', add(), 'holdBack', 'take'],
  'clean-of-no-queue': ['plain', 'obliterate', { op: 'clean', state: 'completed' }],
  'same-millisecond': ['flows', flow('a/b', {}, node('a/c', { failParentOnFailure: true })), 'take', { op: 'fail', fetchNext: true }],

  'flow-is-atomic': ['flows', flow('a/p', {}, node('a/c')), flow('a/q', {}, node('a/c'))],
  'child-failed-before': ['flows', add({ jobId: 'c' }), 'take', 'fail', flow('a/p', {}, node('a/c', { ignoreDependencyOnFailure: true }))],
  'parent-keeps-options': ['flows', flow('a/p', { delay: HOUR }, node('a/c')), 'remove'],
  'retry-jobs-leaves-parent': ['flows', flow('a/p', {}, node('a/c')), 'take', 'complete', { op: 'retryJobs', state: 'completed' }],
  'obliterate-takes-parents': ['flows', flow('a/p', {}, node('b/c')), 'obliterate'],
  'order-of-woken-parents': ['flows', flow('b/p', {}, node('a/c')), flow('b/q', {}, node('a/d')), 'drain'],
  'event-of-woken-parent': ['flows', flow('b/p', {}, node('a/c')), 'drain'],
  'event-of-delayed-parent': ['flows', add({ jobId: 'p', delay: HOUR }), { op: 'addChild', opts: { failParentOnFailure: true } }, 'take', 'fail'],
  'events-of-removal': ['flows', flow('a/p', {}, node('a/c')), 'remove'],

  'refused-child-fails-parent': ['tags', flow('{one}a/p', {}, node('{two}b/c')), flow('{one}a/q', {}, node('{two}b/c'))],
  'completed-child-changes-parent': ['tags', flow('{two}b/p', {}, node('{one}a/c')), tagged('take'), tagged('complete'), flow('{one}a/q', {}, node('{one}a/c'))],
  'order-across-tags': ['tags', flow('{one}a/p', {}, node('{two}b/q', {}, node('{one}a/c')), node('{one}a/r', {}, node('{one}a/d')))],

  'kept-job-goes-on': ['deduplication', once(), 'take', once(KEEP), { op: 'endDeduplication', id: 'd' }],
  'kept-job-waits-for-holder': ['deduplication', once(), { op: 'endDeduplication', id: 'd' }, once(), 'take', 'take', once(KEEP, { jobId: 'x' }), 'complete'],
  'number-of-kept-job': ['deduplication', once(), 'take', once(KEEP), 'complete', once({ id: 'e' })],
  'ttl-stays': ['deduplication', once({ ttl: HOUR }), once({ ttl: HOUR, extend: true, ...KEEP }), 'take', 'complete'],
  'obliterate-frees-ids': ['deduplication', once({ ttl: HOUR }, { removeOnComplete: true }), 'take', 'complete', 'obliterate'],
  'events-of-reschedule': ['deduplication', once({}, { delay: HOUR }), once({ reschedule: true })],

  'due-job-kept': ['schedulers', upsert(HOURLY), upsert(HOURLY, { at: 10 })],
  'upsert-while-paused': ['schedulers', 'pause', upsert({ every: HOUR }), upsert({ every: HOUR })],
  'upsert-counts-job': ['schedulers', upsert({ ...HOURLY, endDate: START + HOUR }), { op: 'take', at: 10 }, upsert(HOURLY)],
  'upsert-spares-old-job': ['schedulers', upsert(HOURLY), 'promote', 'take', upsert(HOURLY)],
  'scheduler-goes-on': ['schedulers', upsert(HOURLY), 'promote', 'take', 'promote', 'take', 'complete', 'remove', upsert(HOURLY), 'promote', 'take'],
  'new-start-date': ['schedulers', upsert({ every: HOUR }), upsert({ every: HOUR, startDate: START + 3 * HOUR })],
  'phase-of-changed-scheduler': ['schedulers', upsert(HOURLY), upsert({ every: HOUR, startDate: START + 3 * HOUR }), { op: 'take', at: 20 }],
  'clean-passes-next-job': ['schedulers', upsert(HOURLY), add({ delay: 2 * HOUR }), { op: 'clean', state: 'delayed', limit: 1 }],
  'last-job-removable': ['schedulers', upsert({ every: HOUR, limit: 1 }), 'take', 'complete', 'remove'],
};

function sequenceOf([profile, ...short]) {
  const steps = [];
  for (const step of short) steps.push({ at: (steps.at(-1)?.at ?? -1) + 1, queue: 'a', ...(typeof step === 'string' ? { op: step } : step) });
  return { profile, steps };
}

module.exports = { EXAMPLES: Object.fromEntries(Object.entries(EXAMPLES).map(([name, example]) => [name, sequenceOf(example)])) };
