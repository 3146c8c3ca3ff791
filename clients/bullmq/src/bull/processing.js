'use strict';
// The places where Bull's worker loop meets Redis: it waits for jobs, looks for stalled ones, pauses and closes.
const { override } = require('../adapter');
const { COUNT_MAX, whole } = require('../convert');
const { emitSafely } = require('./events');
const { serveSandboxes } = require('./sandbox');
const { sessionOf } = require('./session');

/** @typedef {Parameters<typeof override>[1]} Replacements */

/** The server recovers at most so many stalled jobs in one call. */
const RECOVERED_MAX = 200;

/**
 * A job that has stalled too often waits in front, and fails when it is taken. That must not wait for a free handler.
 * @param {any} queue
 * @param {number} count
 */
async function failStalled(queue, count) {
  for (let left = count; left > 0; left--) {
    const [, otherId] = (await sessionOf(queue).taker().takeNow()) ?? [];
    if (otherId !== undefined) return sessionOf(queue).taker().giveBack(otherId);
  }
}

/**
 * Returns the ids of the stalled jobs that run again.
 * @param {any} queue
 * @returns {Promise<string[]>}
 */
async function recoverStalled(queue) {
  const { reporter } = sessionOf(queue);
  const stalledMax = whole(queue.settings.maxStalledCount, COUNT_MAX);
  const { ids } = await reporter.call('recoverStalled', { stalledMax });
  const jobs = await Promise.all(ids.map((/** @type {string} */ id) => reporter.job(id)));
  const again = jobs.filter((job) => job && (job.stalledCount <= stalledMax || job.schedulerId !== undefined)).map(({ id }) => id);
  await failStalled(queue, jobs.filter((job) => job?.deferredError && job.state !== 'active').length);
  return ids.length < RECOVERED_MAX ? again : [...again, ...(await recoverStalled(queue))];
}

/**
 * Bull gets its next job with the end of the one before. If it pauses or closes then, it would let that job stall.
 * @param {any} queue
 * @param {any} job
 */
function unlessStopped(queue, job) {
  if (!job || !(queue.closing || queue.paused)) return job;
  sessionOf(queue).taker().giveBack(job.id);
  return undefined;
}

/** @type {Replacements} */
const loop = (original) => ({
  setHandler(...args) {
    original.setHandler.apply(this, args);
    serveSandboxes(this.childPool, sessionOf(this).reporter.options.workerForkOptions);
  },
  async setWorkerName() {
    if (!this.closing) await sessionOf(this).taker().backend.attended;
  },
  // The server ends the delays.
  async updateDelayTimer() {},
  async getNextJob() {
    if (this.closing) return undefined;
    if (!this.drained) return this.moveToActive();
    const taken = await sessionOf(this).taker().takeNext();
    return taken && this.nextJobFromJobData(...taken);
  },
  processJob(job, notFetch) {
    if (job) sessionOf(this).locks.bind(job);
    const run = () => original.processJob.call(this, job, notFetch);
    return job ? sessionOf(this).taker().gate.pass(job.id, run) : run();
  },
  processJobs(index, resolve, job) {
    original.processJobs.call(this, index, resolve, unlessStopped(this, job));
  },
  _processJobOnNextTick(next, index, resolve, job) {
    original._processJobOnNextTick.call(this, next, index, resolve, unlessStopped(this, job));
  },
});

/** @type {Replacements} */
const life = (original) => ({
  _registerEvent(name) {
    // The constructor listens for errors, before the queue has a session.
    return name === 'error' ? Promise.resolve() : sessionOf(this).events.register(String(name));
  },
  async pause(isLocal, doNotWaitActive) {
    if (!isLocal) return original.pause.call(this);
    await this.isReady();
    this.paused ||= new Promise((resolve) => (this.resumeLocal = () => resolve((this.paused = null))));
    await (doNotWaitActive ? sessionOf(this).stopWaiting() : this.whenCurrentJobsFinished());
    return emitSafely(this, 'paused');
  },
  async whenCurrentJobsFinished() {
    await Promise.all([sessionOf(this).stopWaiting(), ...Object.values(this.processing)]);
  },
  disconnect() {
    return sessionOf(this).close();
  },
});

/** @param {import('./index').Bull} bull */
function adaptProcessing({ Queue, scripts }) {
  override(Queue.prototype, loop);
  override(Queue.prototype, life);
  override(scripts, () => ({
    moveToActive: async (queue) => (await sessionOf(queue).taker().takeNow()) ?? [],
    async moveUnlockedJobsToWait(queue) {
      const stalled = await recoverStalled(queue).catch((error) => (queue.closing ? [] : Promise.reject(error)));
      return [[], stalled];
    },
  }));
}

module.exports = { adaptProcessing };
