'use strict';
// What one queue of Bull has in place of its three connections to Redis.
const { openBackend } = require('../adapter');
const { BULL_EVENTS_AGE_MS } = require('../convert');
const { closed, isAway } = require('../errors');
const { noteQueueOfBull } = require('../redis/keys');
const { standIn } = require('../redis/stand-in');
const { attemptWith } = require('../steps/attempt');
const { Events, emitSafely } = require('./events');
const { Locks } = require('./locks');
const { Order } = require('./order');
const { Taker } = require('./taker');

const SESSION = Symbol('steadfast');

class Session {
  #queue;
  #redis;
  /** @type {any[]} */
  #backends = [];
  /** @type {Taker | undefined} */
  #taker;
  #order = new Order();
  hasLimitedEvents = false;

  /**
   * @param {any} queue
   * @param {object} redis The program's options for Redis, which say how long a call waits in an outage.
   */
  constructor(queue, redis) {
    this.#queue = queue;
    this.#redis = redis;
    this.backend = this.#open({});
    this.backend.on('error', (/** @type {Error} */ error) => emitSafely(queue, 'error', error));
    // Programs also end a queue through its client.
    this.backend.once('close', () => void this.close());
    this.client = standIn(this.backend);
    // Bull's loop waits for this status before it starts. Its calls wait for the server themselves.
    this.bclient = Object.defineProperty(standIn(this.backend), 'status', { get: () => (this.backend.closing ? 'end' : 'ready') });
    this.events = new Events(queue, this.backend, () => this.#open({ blocking: true }));
    this.locks = new Locks(queue, (operation, args) => this.reporter.call(operation, args), (lock) => attemptWith(this.reporter, lock));
  }

  /** @param {Parameters<typeof openBackend>[3]} role */
  #open(role) {
    if (this.#backends[0]?.closing) throw closed();
    const { name, keyPrefix, settings } = this.#queue;
    const options = { prefix: keyPrefix, connection: this.#redis, lockDuration: settings.lockDuration };
    // A backend guards the `processJob` of its owner, and expects BullMQ's arguments there. The taker has a check of its own.
    const backend = openBackend({ processJob() {} }, String(name ?? ''), options, role);
    noteQueueOfBull(backend.qualifiedName);
    this.#backends.push(backend);
    return backend;
  }

  /** From the first call on, the server counts the queue as a worker. */
  taker() {
    return (this.#taker ??= new Taker(this.#queue, this.#open({ withBlockingConnection: true }), this.locks));
  }

  /** The backend for reports on jobs. That of a worker outlasts any outage. @returns {any} */
  get reporter() {
    return this.#taker && !this.backend.closing ? this.#taker.backend : this.backend;
  }

  /** Only a producer calls it, because a worker's role may not change settings. The add that follows reports any error. */
  limitEvents() {
    if (this.hasLimitedEvents) return;
    this.hasLimitedEvents = true;
    const configured = this.backend.call('configure', { defaultEventsAgeMs: BULL_EVENTS_AGE_MS });
    configured.catch((/** @type {Error} */ error) => (this.hasLimitedEvents = !isAway(error)));
  }

  /** @type {Order['run']} */
  inOrder(change, kind) {
    return this.#order.run(change, kind);
  }

  async stopWaiting() {
    await this.#taker?.stopWaiting();
  }

  async close() {
    this.#taker?.close();
    // As on Redis, the changes that were made before still take effect, unless the server is away.
    await this.#order.end(this.backend);
    await Promise.all(this.#backends.map((backend) => backend.close()));
  }
}

/**
 * @param {any} queue
 * @param {object} redis
 */
function openSession(queue, redis) {
  const session = new Session(queue, redis);
  Object.defineProperty(queue, SESSION, { value: session });
  return session;
}

/**
 * @param {any} queue
 * @returns {Session}
 */
function sessionOf(queue) {
  if (!queue[SESSION]) throw new Error(`Bull was loaded before steadfast-bullmq, so the queue ${queue.name} cannot use Steadfast. Preload steadfast-bullmq/register.`);
  return queue[SESSION];
}

/** @param {any} queue */
const backendOf = (queue) => sessionOf(queue).backend;

module.exports = { backendOf, openSession, sessionOf };
