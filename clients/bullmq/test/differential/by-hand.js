'use strict';
// Workers that only act when a step says so.
const { setTimeout: sleep } = require('node:timers/promises');
const { UnrecoverableError } = require('bullmq');
const { HOUR } = require('./time');

const errorOf = ({ forGood }) => (forGood ? new UnrecoverableError('never') : new Error('not now'));

const REPORTS = {
  complete: (job, { fetchNext }) => job.moveToCompleted(`of ${job.id}`, job.token, !!fetchNext),
  fail: (job, step) => job.moveToFailed(errorOf(step), job.token, !!step.fetchNext),
  postpone: (job) => job.moveToDelayed(Date.now() + HOUR, job.token),
  release: async (job) => void (await job.moveToWait(job.token)),
  awaitChildren: (job) => job.moveToWaitingChildren(job.token),
};

class ByHand {
  #workers = {};
  /** By queue and id. */
  #taken = new Map();
  #tokens = 0;

  constructor({ library: { Worker }, options, factory, queues, errors, profile: { limiter } }) {
    for (const name of Object.keys(queues)) {
      // It never waits for a job, and so needs no connection of its own.
      const worker = new Worker(name, null, { ...options, limiter, lockDuration: HOUR, stalledInterval: 1 }, factory && ((...args) => factory(args[0], args[1])));
      this.#workers[name] = worker.on('error', (error) => errors.push(error.message));
    }
  }

  async take(queue) {
    this.#workers[queue].limitUntil = 0;
    return this.#begin(await this.#workers[queue].getNextJob(`token-${this.#tokens++}`, { block: false }));
  }

  async #begin(job) {
    if (job) this.#taken.set(`${job.queueName}/${job.id}`, job);
    // A real worker does that, too.
    if (job?.deferredFailure) await job.moveToFailed(new UnrecoverableError(job.deferredFailure), job.token, false);
    return job?.id;
  }

  async report({ queue, id }, step) {
    const job = this.#taken.get(`${queue}/${id}`);
    const outcome = await REPORTS[step.op](job, step);
    if (!Array.isArray(outcome)) return typeof outcome === 'boolean' ? outcome : undefined;
    return this.#begin(await this.#workers[queue].nextJobFromJobData(outcome[0], outcome[1], job.token));
  }

  /** Ends a job's lock, and lets its worker report too late. */
  async stall({ queue, id }) {
    const job = this.#taken.get(`${queue}/${id}`);
    const stalled = await this.endLock(job);
    return [stalled, await job.moveToCompleted('late', job.token, false).catch((error) => error.message)];
  }

  /** Returns when the job has stalled. Redis needs two checks for that. */
  async endLock({ queueName, id, token }) {
    const worker = this.#workers[queueName];
    const backend = worker.scripts ?? worker.getBackend();
    if ((await backend.extendLock(id, token, 1)) !== 1) return 'no lock';
    for (let checks = 0; checks < 1000; checks++) {
      await sleep(2);
      const stalled = (await backend.moveStalledJobsToWait()).flat();
      if (stalled.length > 0) return stalled;
    }
    return 'no stall';
  }

  close() {
    return Promise.all(Object.values(this.#workers).map((worker) => worker.close(true)));
  }
}

module.exports = { ByHand, errorOf };
