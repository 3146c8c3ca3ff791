'use strict';
// How a worker gets its jobs, and keeps them.
const { override } = require('../adapter');
const clock = require('../clock');
const { backendOf, delegate, delegateAtOnce, itself, itsQueue } = require('./links');
const { nextOf } = require('./shapes');
const { traced } = require('./traced');

/** @typedef {import('./links').Library} Library */

/**
 * One request for a job. It travels in place of both clients. BullMQ first waits and then takes, but the server does both in one call.
 * That must be the wait, because BullMQ only interrupts a wait, and only allows one at a time.
 */
class Turn {
  /** @type {any[] | undefined} */
  taken;

  /** @param {string} token */
  constructor(token) {
    this.token = token;
  }
}

/** @param {Library} library */
function adaptTaking({ Scripts, Worker }) {
  override(Worker.prototype, (original) => ({
    _getNextJob(_client, _blockingClient, token, options) {
      const turn = new Turn(token);
      return original._getNextJob.call(this, turn, turn, token, options);
    },
    async waitForJob(turn) {
      if (this.paused || this.closing) return Infinity;
      const backend = backendOf(this);
      // It only sets the time for the next call, and no other call may come between.
      void backend.waitForJob(this.opts.drainDelay);
      turn.taken = await backend.moveToActive(turn.token);
      return 0;
    },
    async nextJobFromJobData(raw, id, token) {
      const job = await original.nextJobFromJobData.call(this, raw, id, token);
      // It could not add the next job of a scheduler.
      if (raw && !job) backendOf(this).dropQueued(token);
      return job;
    },
  }));
  delegateAtOnce(Scripts.prototype, itsQueue, {
    async moveToActive(backend, turn, token) {
      const taken = turn instanceof Turn ? turn.taken : undefined;
      return nextOf(taken ?? (await backend.moveToActive(token)));
    },
  });
}

/**
 * A job that has stalled too often, or whose child has failed it, comes to a worker to be failed. Early versions would run it.
 * They also drop a job that arrives while they pause or close, which then stalls.
 * @param {Library} library
 */
function adaptProcessing({ UnrecoverableError, Worker }) {
  const endangered = new WeakSet();
  override(Worker.prototype, (original) => ({
    createJob(raw, id) {
      const job = original.createJob.call(this, raw, id);
      if (raw.defa) job.deferredFailure = raw.defa;
      return job;
    },
    callProcessJob(job, ...rest) {
      endangered.delete(job);
      if (job.deferredFailure) throw new UnrecoverableError(job.deferredFailure);
      return original.callProcessJob.call(this, job, ...rest);
    },
    processJob(job, token, ...rest) {
      const run = () => original.processJob.call(this, job, token, ...rest);
      if (!job || !(this.closing || this.paused)) return run();
      endangered.add(job);
      return run().finally(() => endangered.delete(job) && backendOf(this).giveBack(job.id, token));
    },
    async getNextJob(token, options) {
      for (;;) {
        const job = await original.getNextJob.call(this, token, options);
        if (!job?.deferredFailure) return job;
        const error = new UnrecoverableError(job.deferredFailure);
        await job.moveToFailed(error, token, false);
        this.emit('failed', job, error, 'active');
      }
    },
  }));
}

/**
 * @param {any} worker It pauses or closes.
 * @returns {Promise<unknown> | undefined}
 */
const endOfJobs = (worker) => worker.mainLoopRunning ?? worker.asyncFifoQueue?.waitAll();

/** Early versions keep the jobs that they have gathered for the whole pause, or drop them. @param {any} worker */
async function giveBackAfterPause(worker) {
  await Promise.allSettled([endOfJobs(worker)]);
  if (worker.paused) backendOf(worker).giveBackQueued();
}

/** @param {Library} library */
function adaptPausing({ Worker }) {
  override(Worker.prototype, (original) => ({
    async pause(...args) {
      void giveBackAfterPause(this);
      await Promise.all([original.pause.apply(this, args), backendOf(this).disconnectBlocking()]);
    },
    // A paused early loop that is not waiting adds an entry that lasts until `resume`. `endOfJobs` must come before that.
    async whenCurrentJobsFinished(isPause = true) {
      // The caller may be a handler whose job the loop has not noted yet.
      if (this.waiting || !isPause) await undefined;
      await Promise.all([endOfJobs(this), backendOf(this).disconnectBlocking()]);
    },
  }));
}

/** @param {any} worker */
function stopChecks(worker) {
  clearTimeout(worker.stalledCheckTimer);
  worker.stalledCheckStopper?.();
}

/** @param {Library} library */
function adaptStalls({ Scripts, Worker }) {
  delegate(Scripts.prototype, itsQueue, { moveStalledJobsToWait: (backend) => backend.moveStalledJobsToWait() });
  override(Worker.prototype, (original) => ({
    async checkConnectionError(...args) {
      const result = await original.checkConnectionError.apply(this, args);
      // After a `close` during a check, BullMQ still sets the timer for the next one, which would keep the program alive.
      if (this.closing) clock.setImmediate(() => stopChecks(this));
      return result;
    },
    startLockExtenderTimer(...args) {
      if (!this.connection.closing) original.startLockExtenderTimer.apply(this, args);
    },
  }));
  if (!Worker.prototype.notifyFailedJobs) return;
  override(Worker.prototype, () => ({
    async moveStalledJobsToWait() {
      const ids = await traced(this, 'moveStalledJobsToWait', { 'bullmq.worker.id': this.id }, () => this.scripts.moveStalledJobsToWait());
      for (const id of ids) this.emit('stalled', id, 'active');
    },
  }));
}

/** Early versions extend locks with a transaction. @param {Library} library */
function adaptEarlyLocks({ Worker }) {
  delegate(Worker.prototype, itself, {
    async extendLocks(backend, /** @type {{ id: string, token: string }[]} */ jobs) {
      const [ids, tokens] = [jobs.map((job) => job.id), jobs.map((job) => job.token)];
      await traced(this, 'extendLocks', { 'bullmq.worker.id': this.id }, () => backend.extendLocks(ids, tokens, this.opts.lockDuration));
    },
  });
}

/** @param {Library} library */
function adaptWorker(library) {
  adaptTaking(library);
  adaptProcessing(library);
  adaptPausing(library);
  adaptStalls(library);
  if (!library.Scripts.prototype.extendLocks) adaptEarlyLocks(library);
  delegate(library.Worker.prototype, itself, {
    rateLimit(backend, ms) {
      return traced(this, 'rateLimit', { 'bullmq.worker.id': this.id, 'bullmq.worker.rate.limit': ms }, () => backend.setRateLimit(ms));
    },
  });
}

module.exports = { adaptWorker };
