'use strict';
// Real Workers. They take jobs by themselves, and each handler waits until a step says how it ends.
const { ByHand, errorOf } = require('./by-hand');
const { HOUR } = require('./time');

const HANDLERS = {
  complete: async (job) => `of ${job.id}`,
  fail: (_, step) => Promise.reject(errorOf(step)),
  postpone: (job, _, { DelayedError }) => job.moveToDelayed(Date.now() + HOUR, job.token).then(() => Promise.reject(new DelayedError())),
  release: (job, _, { WaitingError }) => job.moveToWait(job.token).then(() => Promise.reject(new WaitingError())),
  awaitChildren: async (job, _, { WaitingChildrenError }) => ((await job.moveToWaitingChildren(job.token)) ? Promise.reject(new WaitingChildrenError()) : 'childless'),
};

/** It also says when it is done with a job that is neither completed nor failed. */
const telling = (Worker) =>
  class extends Worker {
    processJob(job, ...rest) {
      return super.processJob(job, ...rest).finally(() => job.onDone?.());
    }
  };

class RealWorkers {
  #side;
  #workers = {};
  /** For each queue, the handlers that wait. */
  #running = {};
  #checker;

  constructor(side) {
    this.#side = side;
    this.#checker = new ByHand(side);
    for (const name of Object.keys(side.queues)) this.#start(name);
  }

  #start(name) {
    const { library, options, factory, errors, profile, drainDelayOf } = this.#side;
    const running = (this.#running[name] = []);
    const handle = async (job) => {
      const step = await new Promise((resolve) => running.push({ job, resolve }));
      return HANDLERS[step.op](job, step, library);
    };
    const own = { concurrency: profile.concurrency, drainDelay: drainDelayOf(profile), lockDuration: HOUR, maximumRateLimitDelay: 100, skipStalledCheck: true };
    this.#workers[name] = new (telling(library.Worker))(name, handle, { ...options, ...own }, factory).on('error', (error) => errors.push(error.message));
  }

  report({ queue, id }, step) {
    const running = this.#running[queue];
    const [{ job, resolve }] = running.splice(running.findIndex(({ job }) => job.id === id), 1);
    resolve(step);
    return new Promise((resolve) => (job.onDone = resolve));
  }

  /** The worker is closed by force, its jobs stall, and another one starts. */
  async crash(queue) {
    await this.#workers[queue].close(true);
    const stalled = [];
    for (const { job } of this.#running[queue].sort((one, other) => one.job.id.localeCompare(other.job.id))) stalled.push(await this.#checker.endLock(job));
    this.#start(queue);
    return stalled;
  }

  #runsJust(lists) {
    return Object.entries(this.#running).every(([name, running]) => String(running.map(({ job }) => job.id).sort()) === String(lists[name].active.toSorted()));
  }

  /** Whether each active job has one handler, and no worker could take a further job. */
  async isQuiet(lists) {
    if (!this.#runsJust(lists)) return false;
    for (const [name, running] of Object.entries(this.#running)) {
      const [queue, { waiting, prioritized }] = [this.#side.queues[name], lists[name]];
      if (running.length >= this.#side.profile.concurrency || waiting.length + prioritized.length === 0) continue;
      const [isPaused, isMaxed, limit, limitedMs] = await Promise.all([queue.isPaused(), queue.isMaxed?.(), queue.getGlobalRateLimit?.(), queue.getRateLimitTtl()]);
      if (!isPaused && !isMaxed && !(limit && limitedMs > 0)) return false;
    }
    return true;
  }

  close() {
    return Promise.all([this.#checker.close(), ...Object.values(this.#workers).map((worker) => worker.close(true))]);
  }
}

module.exports = { RealWorkers };
