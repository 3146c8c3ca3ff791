'use strict';
// The way of a job from the server's answer to its handler (docs/reference/job-protocol.md#idle-workers).
//
// The answer may be old, because another job has blocked the thread, or the process was frozen. Such a job only begins if its lock
// still holds. And the server hears of each job that begins, because only those can stall.
//
// BullMQ's `Worker` gathers several jobs before it calls the first handler, and then calls them in a row, without a call to its
// backend. So the last check is in front of its `processJob`, which calls the handler at once.
const { performance } = require('node:perf_hooks');
const clock = require('./clock');

/** It counts milliseconds, whatever happens to the wall clock, or a test does to the timers. */
const elapsed = performance.now.bind(performance);

const LOCK_MS = 30_000;
/** An answer is fresh for an eighth of the lock, within these bounds. The server waits at least twice as long for the report. */
const FRESH_MS = { min: 100, max: 1000 };

/** @returns {Promise<void>} Earlier jobs have begun by then, and they may have blocked the thread. */
const ownTurn = () => new Promise((resolve) => clock.setImmediate(resolve));

/**
 * @typedef {object} Backend
 * @property {{ lockDuration?: number }} options
 * @property {unknown} closing
 * @property {{ begin(tokens: string[]): void }} connection
 * @property {(operation: string, args: object) => Promise<{ ids: string[] }>} call
 *
 * @typedef {{ id: string, isRunning(): boolean, closing?: unknown, processFn?: unknown }} Worker
 *
 * @typedef {object} Held A job that is locked for this worker, and has not begun.
 * @property {string} id
 * @property {string} token
 * @property {number} freshUntil After this time, by `elapsed`, it must renew its lock before it begins.
 * @property {boolean} isUntouched Whether this worker has marked its lock as untouched.
 * @property {boolean} [isGivenBack] BullMQ may still have it, but it must not begin.
 */

/**
 * Whether the worker's own loop has asked with this token. Otherwise the program has called `getNextJob`.
 * An early worker of BullMQ 5 that closes stops running before its last jobs have arrived.
 * @param {Worker} worker
 * @param {string} token
 */
const isForLoop = (worker, token) => token.startsWith(worker.id) && (worker.isRunning() || Boolean(worker.closing && worker.processFn));

class HandOver {
  #backend;
  /** @type {Worker | undefined} */
  #worker;
  /** @type {Map<string, Held>} The jobs that BullMQ has got, and that wait for their handlers. By token. */
  #queued = new Map();

  /** @param {Backend} backend */
  constructor(backend) {
    this.#backend = backend;
  }

  /** Checks each job of this worker just before its handler. @param {Worker} worker */
  guard(worker) {
    this.#worker = worker;
    /** @param {[job: { id: string }, token: string, ...rest: unknown[]]} args */
    const processJob = async (...args) => {
      const [{ id }, token] = args;
      const job = this.#queued.get(token);
      if (job?.id === id) {
        const isLocked = this.#isFresh(job) || (await this.#renew(job));
        this.#queued.delete(token);
        if (!isLocked) return undefined;
        this.#report(job);
      }
      // The result is the next job. It passes through the same number of promises with and without a renewal, so that no later job overtakes it.
      return Object.getPrototypeOf(worker).processJob.apply(worker, args);
    };
    Object.defineProperty(worker, 'processJob', { value: processJob, writable: true, configurable: true });
  }

  /**
   * Whether BullMQ may get a job that has arrived. If not, it goes back to the other workers.
   * @param {string} id
   * @param {string} token
   * @param {number} askedAt When the call was made that has locked the job, by `elapsed`.
   * @param {boolean} isBusy If not, the caller who has added the job in this process gets its answer first, as on Redis.
   */
  async admit(id, token, askedAt, isBusy) {
    /** @type {Held} */
    const job = { id, token, freshUntil: askedAt + Math.min(Math.max(this.#lockMs / 8, FRESH_MS.min), FRESH_MS.max), isUntouched: false };
    // Otherwise the job begins when `getNextJob` returns.
    const isGuarded = this.#worker && isForLoop(this.#worker, token);
    if (!isGuarded || !isBusy) await ownTurn();
    if (!this.#isFresh(job) && !(await this.#renew(job))) return false;
    if (isGuarded) this.#queued.set(token, job);
    else this.#report(job);
    return true;
  }

  /** @param {{ id: string, token: string }} job */
  giveBack({ id, token }) {
    // Otherwise the job comes back when its lock ends.
    this.#backend.call('release', { id, token, untouched: true }).catch(() => undefined);
  }

  /** BullMQ has dropped a queued job after an error. It stalls, as on Redis. @param {string} token */
  drop(token) {
    const job = this.#queued.get(token);
    this.#queued.delete(token);
    if (job) this.#report(job);
  }

  /** The worker has paused or closed without beginning the queued jobs. */
  giveBackQueued() {
    for (const job of this.#queued.values()) this.#giveBackOnce(job);
  }

  /** The backend closes. BullMQ has announced the queued jobs as active, and still calls their handlers, as it does on Redis. */
  close() {
    for (const job of [...this.#queued.values()]) {
      if (!this.#isFresh(job)) {
        this.#giveBackOnce(job);
        continue;
      }
      this.#queued.delete(job.token);
      this.#report(job);
    }
  }

  get #lockMs() {
    return this.#backend.options.lockDuration || LOCK_MS;
  }

  /** @param {Held} job */
  #giveBackOnce(job) {
    if (!job.isGivenBack) this.giveBack(job);
    job.isGivenBack = true;
  }

  /** @param {Held} job */
  #mayBegin(job) {
    return !this.#backend.closing && !job.isGivenBack;
  }

  /** @param {Held} job */
  #isFresh(job) {
    return this.#mayBegin(job) && elapsed() < job.freshUntil;
  }

  /** From now on, the job can stall. It shares no frame with the next jobs, because its handler may keep them from beginning. @param {Held} job */
  #report({ id, token, isUntouched }) {
    // If the lock is lost, the job's own report says so.
    if (isUntouched) this.#backend.call('extend', { locks: [{ id, token }] }).catch(() => undefined);
    this.#backend.connection.begin([token]);
  }

  /** Whether the lock of a job still holds, and is fresh again. @param {Held} job */
  async #renew(job) {
    const locks = [{ id: job.id, token: job.token }];
    job.isUntouched = true;
    while (this.#mayBegin(job)) {
      job.freshUntil = elapsed() + Math.max(this.#lockMs / 2, FRESH_MS.min);
      const lost = await this.#backend.call('extend', { locks, untouched: true }).catch(() => undefined);
      await ownTurn();
      if (!lost) break;
      if (lost.ids.length > 0) return false;
      if (this.#isFresh(job)) return true;
    }
    this.#giveBackOnce(job);
    return false;
  }
}

module.exports = { HandOver, elapsed };
