'use strict';
// Turns the server's stream of events into those that Bull gets from Redis's channels.
const clock = require('../clock');
const { isAway, warnOfGap } = require('../errors');
const { STALLED } = require('./convert');
const { isLockId } = require('./locks');

/** @typedef {import('./convert').Fields} Fields */

const WAIT_MS = 60_000;
const ERROR_PAUSE_MS = 1000;
/** The queue that has caused one of these also emits it without `global:`. */
const OF_CAUSE = ['waiting', 'duplicated', 'debounced'];
/** The stream may have dropped the events of so old changes. */
const CAUSED_MAX = 100_000;

/** For each event of the server: Bull's name and arguments, if it has such an event. @type {Record<string, (event: Fields) => any[]>} */
const TRANSLATIONS = {
  waiting: ({ jobId, previous }) => (previous === 'active' ? [] : ['waiting', jobId, null]),
  active: ({ jobId }) => ['active', jobId, 'waiting'],
  progress: ({ jobId, data }) => ['progress', jobId, data ?? null],
  completed: ({ jobId, data }) => ['completed', jobId, JSON.stringify(data ?? undefined), 'active'],
  failed: ({ jobId, error }) => ['failed', jobId, error === STALLED ? 'job stalled more than maxStalledCount' : error, 'active'],
  stalled: ({ jobId }) => ['stalled', jobId],
  duplicated: ({ jobId }) => ['duplicated', jobId],
  deduplicated: ({ jobId, deduplicationId }) => (isLockId(deduplicationId) ? [] : ['debounced', jobId]),
  paused: () => ['paused'],
  resumed: () => ['resumed'],
};

/**
 * An error of a listener becomes an event.
 * @param {import('node:events').EventEmitter} queue
 * @param {string} name
 * @param {unknown[]} args
 */
function emitSafely(queue, name, ...args) {
  try {
    queue.emit(name, ...args);
  } catch (error) {
    if (name === 'error') process.emitWarning(String(error));
    else emitSafely(queue, 'error', error);
  }
}

class Events {
  #queue;
  #backend;
  #openReader;
  /** @type {Promise<void> | undefined} */
  #started;
  /** @type {string | undefined} */
  #position;
  /** @type {Set<string>} */
  #names = new Set();
  /** @type {Set<Promise<unknown>>} The calls whose callers must go on before the next events. */
  #ahead = new Set();
  /** @type {Map<string, number>} For the id of a job, how many events this queue has caused and not seen yet. */
  #caused = new Map();

  /**
   * @param {any} queue
   * @param {any} backend
   * @param {() => any} openReader
   */
  constructor(queue, backend, openReader) {
    this.#queue = queue;
    this.#backend = backend;
    this.#openReader = openReader;
  }

  /** Resolves when no later event with this name is missed. @param {string} name */
  async register(name) {
    if (this.#backend.closing || !(name.startsWith('global:') || OF_CAUSE.includes(name))) return;
    const isNew = !this.#names.has(name);
    this.#names.add(name);
    await (this.#started ??= this.#start());
    if (isNew) emitSafely(this.#queue, `registered:${name}`);
  }

  /**
   * Makes a call whose events the listeners get, but only after its caller has got the outcome.
   * @template T
   * @param {() => Promise<T>} call
   */
  async ahead(call) {
    if (!this.#started) return call();
    const outcome = this.#started.then(call);
    this.#ahead.add(outcome);
    return outcome.finally(() => this.#ahead.delete(outcome));
  }

  /** Notes that the next event of this job is this queue's doing. @param {string} id */
  cause(id) {
    if (!this.#started) return;
    if (this.#caused.size >= CAUSED_MAX) this.#caused.clear();
    this.#caused.set(id, (this.#caused.get(id) ?? 0) + 1);
  }

  async #start() {
    const reader = this.#openReader();
    // The reader tries again, and reports what is wrong.
    const end = await this.#backend.call('events', { listener: reader.listenerId }).catch(() => undefined);
    this.#position = end?.lastId;
    void this.#follow(reader);
  }

  /** @param {any} reader */
  async #follow(reader) {
    while (!reader.closing) {
      try {
        await this.#read(reader);
      } catch (error) {
        if (!isAway(error)) emitSafely(this.#queue, 'error', error);
        await new Promise((resolve) => clock.setTimeout(resolve, ERROR_PAUSE_MS).unref());
      }
    }
  }

  /** @param {any} reader */
  async #read(reader) {
    /** @type {{ events: Fields[], lastId: string, missed?: number }} */
    const { events, lastId, missed } = await reader.listen(this.#position, WAIT_MS);
    if (missed) emitSafely(this.#queue, 'error', warnOfGap(this.#queue.name, missed, this.#position));
    this.#position = lastId;
    await Promise.allSettled(this.#ahead);
    await new Promise((resolve) => clock.setImmediate(resolve));
    for (const event of events) this.#emit(event);
    if (!this.#names.has('global:drained') || !events.some(({ previous }) => previous === 'active')) return;
    // The server's own event would also wait for the active and the delayed jobs.
    const { counts } = await reader.call('describe');
    if (counts.waiting + counts.prioritized === 0) emitSafely(this.#queue, 'global:drained');
  }

  /** @param {Fields} event */
  #emit(event) {
    if (event.event === 'delayed') this.#isCauseOf(event);
    const [name, ...args] = Object.hasOwn(TRANSLATIONS, event.event) ? TRANSLATIONS[event.event](event) : [];
    if (!name) return;
    if (OF_CAUSE.includes(name) && this.#isCauseOf(event)) emitSafely(this.#queue, name, ...args);
    emitSafely(this.#queue, `global:${name}`, ...args);
  }

  /** Uses up one note of `cause`. On Redis, it is a worker that ends a delay. @param {Fields} event */
  #isCauseOf({ jobId, previous }) {
    const count = this.#caused.get(jobId) ?? 0;
    if (count > 1) this.#caused.set(jobId, count - 1);
    else this.#caused.delete(jobId);
    return count > 0 || (previous === 'delayed' && Boolean(this.#queue._initializingProcess));
  }
}

module.exports = { Events, emitSafely };
