'use strict';
// The way of a job from the server's answer to BullMQ (docs/job-protocol.md#idle-workers).
//
// The answer may be old, because another job has blocked the thread, or the process was frozen. Such a job only begins if its lock
// still holds. And the server hears of each job that begins, because only those can stall.
const { performance } = require('node:perf_hooks');
const clock = require('./clock');

/** It counts milliseconds, whatever happens to the wall clock, or a test does to the timers. */
const elapsed = performance.now.bind(performance);

const LOCK_MS = 30_000;
/** An answer is fresh for an eighth of the lock, within these bounds. The server waits at least twice as long for the report. */
const FRESH_MS = { min: 100, max: 1000 };

/** @returns {Promise<void>} BullMQ has called the handlers of earlier jobs by then, and they may have blocked the thread. */
const ownTurn = () => new Promise((resolve) => clock.setImmediate(resolve));

/**
 * @typedef {object} Backend
 * @property {{ lockDuration?: number }} options
 * @property {unknown} closing
 * @property {{ begin(tokens: string[]): void }} connection
 * @property {(operation: string, args: object) => Promise<{ ids: string[] }>} call
 *
 * @typedef {object} Arrival
 * @property {string} id
 * @property {string} token
 * @property {number} askedAt When the call was made that has locked the job, by `elapsed`.
 */

class HandOver {
  #backend;
  /** @type {Set<Arrival>} Those that wait for their turn, and that the server has not heard of. */
  #unreported = new Set();

  /** @param {Backend} backend */
  constructor(backend) {
    this.#backend = backend;
  }

  /**
   * Whether the job may begin now. If not, it goes back to the other workers.
   * @param {Arrival} arrival
   */
  async admit(arrival) {
    this.#unreported.add(arrival);
    await ownTurn();
    if (this.#backend.closing || !this.#isFresh(arrival)) {
      this.#unreported.delete(arrival);
      return this.#renew(arrival);
    }
    if (this.#unreported.has(arrival)) {
      // One frame for all jobs that this worker has got together.
      const fresh = [...this.#unreported].filter((other) => other === arrival || this.#isFresh(other));
      this.#unreported.clear();
      this.#backend.connection.begin(fresh.map(({ token }) => token));
    }
    return true;
  }

  /** @param {{ id: string, token: string }} job */
  giveBack({ id, token }) {
    // Otherwise the job comes back when its lock ends.
    this.#backend.call('release', { id, token, untouched: true }).catch(() => undefined);
  }

  get #lockMs() {
    return this.#backend.options.lockDuration || LOCK_MS;
  }

  /** @param {Arrival} arrival */
  #isFresh({ askedAt }) {
    return elapsed() - askedAt < Math.min(Math.max(this.#lockMs / 8, FRESH_MS.min), FRESH_MS.max);
  }

  /** @param {Arrival} arrival */
  async #renew({ id, token }) {
    const locks = [{ id, token }];
    while (!this.#backend.closing) {
      const askedAt = elapsed();
      const lost = await this.#backend.call('extend', { locks, untouched: true }).catch(() => undefined);
      await ownTurn();
      if (!lost || this.#backend.closing) break;
      if (lost.ids.length > 0) return false;
      if (elapsed() - askedAt < Math.max(this.#lockMs / 2, FRESH_MS.min)) {
        // From now on, the job can stall. If the lock is lost, its report says so.
        this.#backend.call('extend', { locks }).catch(() => undefined);
        this.#backend.connection.begin([token]);
        return true;
      }
    }
    this.giveBack({ id, token });
    return false;
  }
}

module.exports = { HandOver, elapsed };
