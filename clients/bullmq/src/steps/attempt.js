'use strict';
// The steps of one attempt of a job, in the process that has its lock (docs/reference/job-protocol.md#steps).
const { createHash } = require('node:crypto');
const clock = require('../clock');
const { withJson } = require('../convert');
const { elapsed } = require('../hand-over');

/** The server's limit. It only counts finished steps, so parallel ones would run before it refuses them. */
const STEPS_MAX = 1000;
const LOCK_MS = 30_000;
/** For so long after it was sent, an accepted result proves that the worker has the lock. */
const PROOF_MS = 100;

/**
 * @typedef {{ id: string, token: string, startedAt?: number }} Lock
 * @typedef {{ isDone: true, json?: string } | { isDone: false, idempotencyKey: string }} Begun
 *
 * @typedef {object} Steps Each `begin` that finds no result is followed by `save`, `fail` or `abandon`.
 * @property {(name: string) => Promise<Begun>} begin
 * @property {(name: string, json?: string) => Promise<void>} save Without `json`, the result is `undefined`.
 * @property {(name: string, why: string) => Promise<void>} fail The result cannot be stored. It always rejects.
 * @property {(name: string) => Promise<void>} abandon
 *
 * @typedef {object} Backend
 * @property {(operation: string, args: object | string) => Promise<any>} call
 * @property {{ lockDuration?: number }} options
 * @property {Map<string, Attempt>} attempts From its first step to its report.
 */

/** A worker can get a job again while it still runs an attempt that has lost the lock. @param {{ id: string, token?: string }} lock */
const keyOf = ({ id, token }) => `${token} ${id}`;

/** @implements {Steps} */
class Attempt {
  #backend;
  #lock;
  #discard;
  /** @type {Set<string>} */
  #names = new Set();
  /** @type {Set<string>} The steps that have begun, and whose results are not on disk yet. */
  #running = new Set();
  /** @type {(() => void) | undefined} */
  #onIdle;
  #hasEnded = false;
  /** @type {string | undefined} Only known if no earlier attempt has finished a step. */
  #keySeed;
  #provenUntil = 0;

  /**
   * @param {Backend} backend
   * @param {Lock} lock
   * @param {() => void} [discard] Prevents further attempts, in a library that knows no `UnrecoverableError`.
   */
  constructor(backend, lock, discard) {
    this.#backend = backend;
    this.#lock = lock;
    this.#discard = discard;
    this.resume();
  }

  get isIdle() {
    return this.#running.size === 0;
  }

  /** @type {Steps['begin']} */
  async begin(name) {
    if (this.#hasEnded) throw new Error(`The step "${name}" cannot begin, because this attempt of job ${this.#lock.id} has ended.`);
    if (this.#names.has(name)) throw new Error(`Job ${this.#lock.id} has two steps with the name "${name}". In a loop, add the item's id to the name.`);
    if (this.#names.size >= STEPS_MAX) throw this.#final(name, `a job may have ${STEPS_MAX} steps`);
    this.#names.add(name);
    this.#running.add(name);
    if (this.#keySeed && elapsed() < this.#provenUntil) {
      return { isDone: false, idempotencyKey: createHash('sha256').update(this.#keySeed + name).digest('hex').slice(0, 32) };
    }
    const { done, idempotencyKey, keySeed, count } = await this.#call('beginStep', name, { ...this.#lock, name });
    if (count === 0) this.#keySeed = keySeed;
    if (!done) return { isDone: false, idempotencyKey };
    this.#finish(name);
    return { isDone: true, json: done.isVoid ? undefined : JSON.stringify(done.result ?? null) };
  }

  /** @type {Steps['save']} */
  async save(name, json) {
    const [fields, sentAt] = [{ ...this.#lock, name }, elapsed()];
    await this.#call('saveStep', name, json === undefined ? { ...fields, isVoid: true } : withJson(fields, 'result', json));
    // A step that follows in this turn of the event loop needs no round trip for its check of the lock.
    this.#provenUntil = sentAt + PROOF_MS;
    clock.setImmediate(() => (this.#provenUntil = 0));
    this.#finish(name);
  }

  /** @type {Steps['fail']} */
  async fail(name, why) {
    this.#finish(name);
    throw this.#final(name, why);
  }

  /** @type {Steps['abandon']} */
  async abandon(name) {
    this.#finish(name);
  }

  /** For a sandbox that has died. */
  abandonAll() {
    for (const name of this.#running) this.#finish(name);
  }

  /**
   * Call it before the report that ends the lock. `Promise.all` rejects while other steps run, and these would run again if the
   * report came before their results. The wait is limited, because the handler may have given up on a step that hangs.
   */
  async end() {
    this.#hasEnded = true;
    if (!this.isIdle) {
      await new Promise((resolve) => {
        const timer = clock.setTimeout(resolve, (this.#backend.options.lockDuration ?? LOCK_MS) / 2);
        this.#onIdle = () => resolve(clock.clearTimeout(timer));
      });
    }
    this.#backend.attempts.delete(keyOf(this.#lock));
  }

  /** After a report that has left the lock with the worker. */
  resume() {
    this.#hasEnded = false;
    this.#backend.attempts.set(keyOf(this.#lock), this);
  }

  /** @param {string} name */
  #finish(name) {
    this.#running.delete(name);
    if (this.isIdle) this.#onIdle?.();
  }

  /**
   * @param {string} operation
   * @param {string} name
   * @param {object | string} args
   */
  async #call(operation, name, args) {
    try {
      return await this.#backend.call(operation, args);
    } catch (/** @type {any} */ error) {
      this.#provenUntil = 0;
      this.#finish(name);
      if (error.code === 'too-large') throw this.#final(name, error.message);
      const what = operation === 'beginStep' ? 'cannot begin' : 'was not stored';
      throw Object.assign(new Error(`The step "${name}" ${what}: ${error.message}`, { cause: error }), { code: error.code });
    }
  }

  /**
   * An error that fails the job for good. Another attempt would do the step's work again, and fail again.
   * @param {string} name
   * @param {string} why
   */
  #final(name, why) {
    this.#discard?.();
    return Object.assign(new Error(`The step "${name}" cannot be stored: ${why}`), { name: 'UnrecoverableError' });
  }
}

/**
 * The attempt with this lock, if it has steps.
 * @param {Backend} backend
 * @param {{ id: string, token?: string }} lock
 */
const attemptWith = ({ attempts }, lock) => (attempts.size > 0 ? attempts.get(keyOf(lock)) : undefined);

module.exports = { Attempt, attemptWith };
