'use strict';
// Takes jobs for one queue of Bull (docs/reference/job-protocol.md#idle-workers).
const clock = require('../clock');
const { COUNT_MAX, rateLimitOf, whole } = require('../convert');
const { isAway } = require('../errors');
const { HandOver, elapsed } = require('../hand-over');
const { groupOf, storedJob } = require('./convert');
const { emitSafely } = require('./events');
const { Gate } = require('./gate');
const { GroupWindows } = require('./group-windows');

/** @typedef {import('./convert').Fields} Fields */
/** @typedef {[stored: Fields, id: string] | undefined} Taken A job as Bull's scripts return it. */

const WAIT_MAX_MS = 60_000;
/** For so long after its last job, a wait takes a job without asking the worker. */
const BUSY_MS = 10;
/** The server cannot know when a fake clock moves. */
const FAKE_WAIT_MS = 10;
const ignore = () => undefined;

class Taker {
  #queue;
  #locks;
  #handOver;
  #windows = new GroupWindows();
  #count = 0;
  #isBusy = false;
  /** @type {Promise<unknown>} As on Bull's blocking connection, one caller waits at a time. */
  #lastWait = Promise.resolve();
  /** @type {string | undefined} The token of the wait that is under way. */
  #waiting;
  #stops = 0;
  /** @type {Set<string>} The tokens of the calls whose jobs Bull has not got yet. */
  #taking = new Set();

  /**
   * @param {any} queue
   * @param {any} backend
   * @param {import('./locks').Locks} locks
   */
  constructor(queue, backend, locks) {
    this.#queue = queue;
    this.backend = backend;
    this.#locks = locks;
    this.#handOver = new HandOver(backend);
    this.gate = new Gate(this.#handOver);
  }

  /** @returns {Fields} The arguments of a `take`. */
  #arguments(prefix = '') {
    const { token, settings, limiter, _initializingProcess: hasLoop } = this.#queue;
    const rateLimit = rateLimitOf(limiter);
    return {
      // The server learns by its token that a job has begun.
      token: hasLoop ? `${prefix}${token}:${++this.#count}` : token,
      reportsBegin: Boolean(hasLoop),
      lockMs: whole(settings.lockDuration),
      ...(limiter?.groupKey ? { groupLimits: { rateLimit } } : { rateLimit }),
      stalledMax: whole(settings.maxStalledCount, COUNT_MAX),
      // Bull's own check comes first, because that emits `stalled`. Without a check, no job stalls.
      graceMs: whole(hasLoop && settings.stalledInterval > 0 ? 2 * settings.stalledInterval : Infinity),
      takesDeferredErrors: true,
    };
  }

  /** Makes a report that takes the next job with it. @param {(take: Fields) => Promise<Fields>} report */
  takeWith(report) {
    return this.#fetch(report, this.#arguments(this.gate.id));
  }

  /**
   * Makes a call that may take a job.
   * @param {(take: Fields) => Promise<Fields>} call
   * @returns {Promise<Taken>}
   */
  async #fetch(call, take = this.#arguments()) {
    const askedAt = elapsed();
    if (take.reportsBegin) this.#taking.add(take.token);
    try {
      const outcome = await call(take);
      const { jobs, ready } = outcome.next ?? outcome;
      if (ready) return await this.takeNow(take);
      const job = jobs?.[0];
      if (!job || !(await this.#handOver.admit(job.id, take.token, askedAt, this.#isBusy))) return undefined;
      this.#isBusy = true;
      this.gate.hold(job.id, take.token);
      const diversion = this.#divert(job, take.token);
      if (diversion) return void (await diversion.catch((error) => emitSafely(this.#queue, 'error', error)));
      this.#locks.note(job.id, take.token);
      return [storedJob(job), job.id];
    } finally {
      this.#taking.delete(take.token);
    }
  }

  /**
   * Fails or postpones a job that must not run now.
   * @param {Fields} job
   * @param {string} token
   * @returns {Promise<unknown> | undefined}
   */
  #divert(job, token) {
    if (job.deferredError) return this.#fail(job, token);
    const { limiter } = this.#queue;
    const delayMs = limiter?.groupKey && job.group === undefined ? this.#windows.delayMs(groupOf(job.id), limiter) : 0;
    return delayMs > 0 ? this.backend.call('postpone', { id: job.id, token, delayMs }) : undefined;
  }

  /**
   * @param {Fields} job It has stalled too often.
   * @param {string} token
   */
  async #fail({ id, deferredError: error, stackTraces }, token) {
    this.gate.pass(id);
    await this.backend.call('fail', { id, token, error, stackTraces, noRetry: true });
    emitSafely(this.#queue, 'failed', await this.#queue.getJobFromId(id), new Error(error), 'active');
  }

  /** @param {Fields} [take] */
  takeNow(take) {
    // A queue that closes must not wait for a server that is away.
    return this.#fetch((args) => (this.backend.connection.isOpen && !this.backend.closing ? this.backend.call('take', args) : this.#takeUntilStop(args)), take);
  }

  /** A job that arrives after `stopWaiting` goes back. @param {Fields} take */
  async #takeUntilStop(take) {
    const stops = this.#stops;
    const giveBack = (/** @type {{ jobs: Fields[] }} */ { jobs }) => jobs.forEach(({ id }) => this.#handOver.giveBack({ id, token: take.token }));
    try {
      return await this.backend.wait('take', take, giveBack);
    } catch (error) {
      if (stops === this.#stops || !isAway(error)) throw error;
      return {};
    }
  }

  /** Waits for a job, for the queue's `drainDelay`. */
  takeNext() {
    const stops = this.#stops;
    const taken = this.#lastWait.then(() => this.#wait(stops));
    this.#lastWait = taken.catch(ignore);
    return taken;
  }

  /** @param {number} stops Their number when the caller has asked. */
  async #wait(stops) {
    const end = elapsed() + (this.#queue.settings.drainDelay * 1000 || Infinity);
    while (stops === this.#stops && elapsed() < end) {
      const waitMs = clock.isFake() ? FAKE_WAIT_MS : whole(end - elapsed(), WAIT_MAX_MS) || 1;
      const lockWithinMs = this.#isBusy ? BUSY_MS : 0;
      this.#isBusy = false;
      const taken = await this.#fetch((take) => {
        this.#waiting = take.token;
        return this.#takeUntilStop({ ...take, waitMs, lockWithinMs }).finally(() => (this.#waiting = undefined));
      });
      if (taken) return taken;
    }
    return undefined;
  }

  /** Ends the waits of all callers, without a job. */
  async stopWaiting() {
    const token = this.#waiting;
    this.#stops++;
    this.backend.interrupt();
    if (token === undefined) return;
    // A job that the wait has got meanwhile arrives before this answer.
    const ended = this.backend.call('endWait', { token }).catch(ignore);
    if (this.backend.connection.isOpen) await ended;
  }

  /** For a job that Bull has got, and will not begin. @param {string} id */
  giveBack(id) {
    this.gate.pass(id);
    // Otherwise the job comes back when its lock ends.
    this.#locks.end(id, false, (token) => this.backend.call('release', { id, token, untouched: true })).catch(ignore);
  }

  close() {
    if (this.backend.closing) return;
    void this.stopWaiting();
    // The connection may be gone before the answers to these calls arrive.
    for (const token of this.#taking) this.backend.call('endWait', { token, givesBack: true }).catch(ignore);
  }
}

module.exports = { Taker };
