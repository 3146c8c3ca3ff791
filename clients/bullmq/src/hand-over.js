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
 */

class HandOver {
  #backend;
  /** @type {{ token: string, askedAt: number }[]} The jobs that wait for the worker's turn. */
  #arrived = [];
  /** @type {Promise<number> | undefined} */
  #turn;

  /** @param {Backend} backend */
  constructor(backend) {
    this.#backend = backend;
  }

  /**
   * A job has arrived. All that a worker gets together share a turn and a frame, because one for each would slow it down.
   * @param {string} token
   * @param {number} askedAt When the call was made that has locked the job, by `elapsed`.
   * @returns {Promise<number>} The job begins now if `askedAt` is later than this. Otherwise it needs `renew`.
   */
  turn(token, askedAt) {
    this.#arrived.push({ token, askedAt });
    return (this.#turn ??= ownTurn().then(() => this.#reportFresh()));
  }

  #reportFresh() {
    const freshMs = Math.min(Math.max(this.#lockMs / 8, FRESH_MS.min), FRESH_MS.max);
    const oldUntil = this.#backend.closing ? Infinity : elapsed() - freshMs;
    const fresh = this.#arrived.filter(({ askedAt }) => askedAt > oldUntil);
    [this.#arrived, this.#turn] = [[], undefined];
    if (fresh.length > 0) this.#backend.connection.begin(fresh.map(({ token }) => token));
    return oldUntil;
  }

  /** @param {{ id: string, token: string }} job */
  giveBack({ id, token }) {
    // Otherwise the job comes back when its lock ends.
    this.#backend.call('release', { id, token, untouched: true }).catch(() => undefined);
  }

  get #lockMs() {
    return this.#backend.options.lockDuration || LOCK_MS;
  }

  /**
   * Whether a job may begin whose answer is old. If not, it goes back to the other workers.
   * @param {{ id: string, token: string }} job
   */
  async renew({ id, token }) {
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
