'use strict';
// The locks that one queue of Bull holds.
//
// The server only locks the jobs that it hands out, but `takeLock` locks any job. Such a manual lock is a deduplication id with a
// lifetime, which only one caller can hold.
const { createHash, randomUUID } = require('node:crypto');
const clock = require('../clock');
const { whole } = require('../convert');
const { hasSteps } = require('../steps/of-job');

const MANUAL = 'bull-lock:';
const IGNORED_MAX = 1000;
/** A lock is released by letting it end after a millisecond. This is safely longer. */
const RELEASE_MS = 3;

/** @param {string} id A job's. */
const lockIdOf = (id) => MANUAL + createHash('sha256').update(id).digest('base64url');
/** @param {string} deduplicationId */
const isLockId = (deduplicationId) => deduplicationId.startsWith(MANUAL);

class Locks {
  #queue;
  #call;
  #attemptOf;
  /** @type {Map<string, string>} By the ids of the jobs, unless it is the token of the queue. */
  #tokens = new Map();
  /** @type {Set<string>} The latest jobs that have ended with `ignoreLock`. Redis keeps their locks, so programs release them. */
  #ignored = new Set();
  #hasLockedManually = false;
  /** @type {WeakMap<object, string>} The token with which each job object has come to its handler. */
  #ofObjects = new WeakMap();

  /**
   * @param {any} queue
   * @param {(operation: string, args: object | string) => Promise<any>} call
   * @param {(lock: { id: string, token: string }) => { end(): Promise<void> } | undefined} attemptOf For a job with steps.
   */
  constructor(queue, call, attemptOf) {
    this.#attemptOf = attemptOf;
    this.#queue = queue;
    this.#call = call;
  }

  /**
   * @param {string} id
   * @param {string} token
   */
  note(id, token) {
    if (token !== this.#queue.token) this.#tokens.set(id, token);
  }

  /** @param {string} id */
  #tokenOf(id) {
    return this.#tokens.get(id) ?? this.#queue.token;
  }

  /** @param {{ id: string }} job Its handler begins. */
  bind(job) {
    this.#ofObjects.set(job, this.#tokenOf(job.id));
  }

  /** @param {{ id: string }} job */
  ownTokenOf(job) {
    return this.#ofObjects.get(job) ?? this.#tokenOf(job.id);
  }

  /**
   * On Redis, a queue has one token, so an attempt that has lost its lock can report for a later one of the same queue. With steps,
   * that would fail the later attempt with the error of the lost lock.
   * @param {string} id
   * @param {{ id: string }} [job]
   */
  #reportingToken(id, job) {
    const token = this.#tokenOf(id);
    return job && (hasSteps(job) || this.#attemptOf({ id, token })) ? this.ownTokenOf(job) : token;
  }

  /**
   * Makes a report that ends the lock of a job.
   * @param {string} id
   * @param {boolean} ignoresLock
   * @param {(token?: string) => Promise<any>} report
   * @param {{ id: string }} [job] The object whose attempt ends.
   */
  async end(id, ignoresLock, report, job) {
    const token = this.#reportingToken(id, job);
    const attempt = this.#attemptOf({ id, token });
    if (attempt) await attempt.end();
    let isOver = true;
    try {
      const outcome = await report(ignoresLock ? undefined : token);
      if (ignoresLock) this.#noteIgnored(id);
      return outcome;
    } catch (/** @type {any} */ error) {
      isOver = ['job-not-found', 'lock-lost', 'lock-mismatch', 'wrong-state'].includes(error.code);
      if (error.code === 'lock-lost' && (await this.#releaseManual(id))) return await report();
      throw error;
    } finally {
      // The queue may have taken the job again meanwhile.
      if (isOver && this.#tokens.get(id) === token) this.#tokens.delete(id);
    }
  }

  /** @param {string} id */
  #noteIgnored(id) {
    this.#ignored.add(id);
    const [oldest] = this.#ignored;
    if (this.#ignored.size > IGNORED_MAX) this.#ignored.delete(oldest);
  }

  /** @param {string} id */
  async take(id) {
    const { jobs } = await this.#call('get', { ids: [id], isBrief: true });
    if (jobs[0]?.lockedUntil > clock.realNow()) return false;
    this.#hasLockedManually = true;
    return this.#takeManual(id, this.#queue.settings.lockDuration);
  }

  /**
   * @param {string} id
   * @param {number} durationMs
   */
  async extend(id, durationMs) {
    if (await this.#extendActive(id, durationMs)) return true;
    const jobId = await this.#ownHolder(id);
    if (!jobId) return false;
    const [, isTaken] = await Promise.all([this.#call('endDeduplication', { id: lockIdOf(id), jobId }), this.#takeManual(id, durationMs)]);
    return isTaken;
  }

  /** @param {string} id */
  async release(id) {
    if (!(await this.#extendActive(id, 1))) return (await this.#releaseManual(id)) || this.#ignored.delete(id);
    await new Promise((resolve) => clock.setTimeout(resolve, RELEASE_MS));
    return true;
  }

  /**
   * Who has the manual lock of a job.
   * @param {string} id
   * @returns {Promise<string | undefined>}
   */
  async holderOf(id) {
    return (await this.#call('deduplication', { id: lockIdOf(id) })).ids[0];
  }

  /** @param {string} id */
  async #ownHolder(id) {
    const holder = this.#hasLockedManually ? await this.holderOf(id) : undefined;
    return holder?.startsWith(this.#queue.token) ? holder : undefined;
  }

  /**
   * @param {string} id
   * @param {number} durationMs
   */
  async #extendActive(id, durationMs) {
    const lost = await this.#call('extend', { locks: [{ id, token: this.#tokenOf(id) }], lockMs: whole(durationMs) });
    return lost.ids.length === 0;
  }

  /**
   * @param {string} id
   * @param {number} durationMs
   */
  async #takeManual(id, durationMs) {
    const holder = `${this.#queue.token}:${randomUUID()}`;
    const deduplication = { id: lockIdOf(id), ttlMs: whole(durationMs) || 1 };
    const added = await this.#call('add', { id: holder, deduplication, history: { state: 'completed', isRemoved: true } });
    return added.id === holder;
  }

  /** @param {string} id */
  async #releaseManual(id) {
    const jobId = await this.#ownHolder(id);
    return jobId !== undefined && (await this.#call('endDeduplication', { id: lockIdOf(id), jobId })).count > 0;
  }
}

module.exports = { Locks, isLockId };
