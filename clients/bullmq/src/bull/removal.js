'use strict';
// Removes Bull's jobs. On Redis, a repeatable job stops when its next job is removed. The server protects that job, so its scheduler goes.
const { override } = require('../adapter');
const { text } = require('../convert');
const { WAITING, onRefusal } = require('./convert');
const { statesOf } = require('./getters');
const { backendOf, sessionOf } = require('./session');

/** @typedef {import('./convert').Fields} Fields */

/**
 * Returns false if the job is locked.
 * @param {any} queue
 * @param {string} id
 * @returns {Promise<boolean>}
 */
async function remove(queue, id) {
  const { backend, locks } = sessionOf(queue);
  if (await locks.holderOf(id)) return false;
  const outcome = await backend.call('remove', { id }).catch(onRefusal({ locked: 'locked', 'of-scheduler': 'next' }));
  if (outcome !== 'next') return outcome !== 'locked';
  const job = await backend.job(id);
  if (job?.state === 'active') return false;
  if (job) await backend.removeJobScheduler(job.schedulerId);
  return remove(queue, id);
}

/**
 * Returns the ids of those that were not locked.
 * @param {any} queue
 * @param {Fields[]} jobs
 */
async function removeAll(queue, jobs) {
  const areRemoved = await Promise.all(jobs.map(({ id }) => remove(queue, id)));
  return jobs.filter((_, index) => areRemoved[index]).map(({ id }) => id);
}

/**
 * The next jobs of Bull's repeatable jobs that are in one of these states.
 * @param {any} backend
 * @param {string[]} states
 */
async function nextJobs(backend, states) {
  const jobs = [];
  for await (const { schedulers } of backend.pages('schedulers', { byId: true, withOutlook: true })) {
    jobs.push(...(await Promise.all(schedulers.map((/** @type {Fields} */ { outlook }) => outlook.jobId && backend.job(outlook.jobId)))));
  }
  return jobs.filter((job) => job?.options?.repeat && states.includes(job.state));
}

/** A pattern of Redis's `SCAN` as a regular expression. @param {string} pattern */
function globOf(pattern) {
  const source = pattern.replace(/\[(?:\\.|[^\]\\])*\]|\\.|\W/gs, (part) => {
    if (part === '*') return '.*';
    if (part === '?') return '.';
    return /^\[./s.test(part) ? part : part.slice(-1).replace(/\W/, '\\$&');
  });
  return new RegExp(`^${source}$`, 's');
}

/** @type {import('../adapter').Method} */
async function removeWithPattern(queue, pattern) {
  const glob = globOf(text(pattern));
  if (!/[*?[\\]/.test(pattern)) return removeAll(queue, [await backendOf(queue).job(pattern)].filter(Boolean));
  const removed = [];
  for await (const { jobs } of backendOf(queue).pages('search', { isBrief: true, limit: 1000 })) {
    removed.push(...(await removeAll(queue, jobs.filter((/** @type {Fields} */ { id }) => glob.test(id)))));
  }
  return removed;
}

/** @type {import('../adapter').Method} */
async function cleanJobsInSet(queue, type, before, limit) {
  const backend = backendOf(queue);
  const states = statesOf(type, await backend.call('describe'));
  const max = limit > 0 ? limit : Infinity;
  /** @type {string[]} */
  let removed = [];
  for (const state of states) {
    if (removed.length < max) removed = removed.concat(await backend.cleanJobsByState(state, before, max - removed.length));
  }
  if (['completed', 'failed', 'active'].includes(type)) return removed;
  const next = (await nextJobs(backend, states)).filter(({ addedAt }) => addedAt <= before);
  return removed.concat(await removeAll(queue, next.slice(0, max - removed.length)));
}

/** @param {any} queue */
async function empty(queue) {
  const backend = backendOf(queue);
  const [next] = await Promise.all([nextJobs(backend, [...WAITING, 'delayed']), backend.drain(true), backend.removeRateLimitKey()]);
  await removeAll(queue, next);
}

/** @param {import('./index').Bull} bull */
function adaptRemoval({ Queue, scripts }) {
  override(scripts, () => ({
    cleanJobsInSet: (queue, ...args) => sessionOf(queue).inOrder(() => cleanJobsInSet(queue, ...args)),
    removeWithPattern,
    remove: (queue, id) => sessionOf(queue).inOrder(() => remove(queue, text(id)), 'remove'),
    obliterate: (queue, options) => backendOf(queue).obliterate(options).finally(() => (sessionOf(queue).hasLimitedEvents = false)),
  }));
  override(Queue.prototype, () => ({
    empty() {
      return sessionOf(this).inOrder(() => empty(this));
    },
  }));
}

module.exports = { adaptRemoval };
