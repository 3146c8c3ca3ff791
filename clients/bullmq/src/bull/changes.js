'use strict';
// Adds Bull's jobs, and makes the changes that need no lock.
const { override } = require('../adapter');
const { text } = require('../convert');
const { asBull, newJob, onRefusal } = require('./convert');
const { backendOf, sessionOf } = require('./session');

/** `addBulk` sends so many jobs with one call, unless they have so many characters. Larger calls would delay other callers. */
const BULK = { count: 100, length: 256 << 10 };

/** The JSON of the jobs, for each call. @param {any[]} jobs */
function partsOf(jobs) {
  /** @type {string[][]} */
  const parts = [];
  let length = Infinity;
  for (const json of jobs.map(newJob)) {
    if (length + json.length > BULK.length || parts.at(-1)?.length === BULK.count) {
      parts.push([]);
      length = 0;
    }
    parts.at(-1)?.push(json);
    length += json.length;
  }
  return parts;
}

/**
 * Adds jobs, and gives them their ids.
 * @param {any} queue
 * @param {any[]} jobs
 */
function add(queue, jobs) {
  const session = sessionOf(queue);
  const { backend, events } = session;
  const parts = partsOf(jobs);
  /** @param {string[]} part */
  const send = async (part) => (part.length === 1 ? [(await backend.call('add', part[0])).id] : (await backend.call('addMany', `{"jobs":[${part.join(',')}]}`)).ids);
  const sendAll = async () => {
    session.limitEvents();
    const ids = await Promise.all(parts.map(send));
    for (const [index, id] of ids.flat().entries()) {
      jobs[index].id = id;
      events.cause(id);
    }
    return jobs;
  };
  return session.inOrder(() => events.ahead(sendAll), 'add');
}

/**
 * @param {any} queue
 * @param {'promote' | 'retry'} operation
 * @param {string} id
 */
function moveToWait(queue, operation, id) {
  const { backend, events } = sessionOf(queue);
  return events.ahead(async () => {
    await backend.call(operation, { id });
    events.cause(id);
    return 1;
  });
}

/**
 * Returns -1 if the job is not delayed. Due jobs go first, because on Redis they would be waiting already.
 * @param {any} queue
 * @param {string} id
 */
async function promote(queue, id) {
  const backend = backendOf(queue);
  const now = Date.now();
  const { dueAt } = await backend.call('describe');
  /** @type {{ jobs: { id: string, dueAt: number }[] }} */
  const { jobs } = dueAt <= now ? await backend.call('search', { state: 'delayed', oldestFirst: true, isBrief: true }) : { jobs: [] };
  // If it is due itself, the program may be promoting all of them, and each call must succeed.
  const due = jobs.length > 0 && (await backend.job(id))?.dueAt > now ? jobs.filter((job) => job.dueAt <= now) : [];
  const moves = [...due, { id }].map((job) => moveToWait(queue, 'promote', job.id).catch(onRefusal({ 'job-not-found': -1, 'wrong-state': -1 })));
  return (await Promise.all(moves)).at(-1);
}

/** Returns 1, or 0 if the job is missing, -1 if it is locked, and -2 if it has not failed. @param {any} job */
async function reprocessJob({ queue, id }) {
  const { backend, locks } = sessionOf(queue);
  if (await locks.holderOf(text(id))) return -1;
  const code = await moveToWait(queue, 'retry', text(id)).catch(onRefusal({ 'job-not-found': 0, 'wrong-state': -2 }));
  return code === -2 && (await backend.getState(id)) === 'active' ? -1 : code;
}

/**
 * @param {any} job
 * @param {string} operation
 * @param {string} command Its name in Bull's errors.
 * @param {object} fields
 */
const change = ({ queue, id }, operation, command, fields) => backendOf(queue).call(operation, { id: text(id), ...fields }).catch(asBull(id, command));

/** @param {import('./index').Bull} bull */
function adaptChanges({ Queue, Job, scripts }) {
  override(Job, () => ({
    create: (queue, name, data, options) => queue.isReady().then(async () => (await add(queue, [new Job(queue, name, data, options)]))[0]),
    createBulk: (queue, /** @type {any[]} */ jobs) => queue.isReady().then(() => add(queue, jobs.map(({ name, data, opts }) => new Job(queue, name, data, opts)))),
  }));
  override(Job.prototype, () => ({
    async update(data) {
      this.data = data;
      await change(this, 'changeData', 'updateData', { data: data === undefined ? {} : data });
    },
    async log(line) {
      return (await change(this, 'log', 'addLog', { line: text(line ?? '') })).count;
    },
  }));
  override(scripts, () => ({
    reprocessJob: (job) => sessionOf(job.queue).inOrder(() => reprocessJob(job), 'retry'),
    promote: (queue, id) => sessionOf(queue).inOrder(() => promote(queue, text(id)), 'promote'),
    pause: (queue, isPaused) => sessionOf(queue).events.ahead(() => backendOf(queue).pause(isPaused)),
    retryJobs: (queue) => backendOf(queue).retryFinishedJobs(),
    async updateProgress(job, progress) {
      await change(job, 'progress', 'updateProgress', { progress });
      job.queue.emit('progress', job, progress);
    },
  }));
  override(Queue.prototype, () => ({
    removeDebounceKey(id) {
      return backendOf(this).removeDeduplicationKey(id);
    },
  }));
}

module.exports = { adaptChanges };
