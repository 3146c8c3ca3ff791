'use strict';
// How long the calls of one Queue, Worker, QueueEvents or FlowProducer wait for a server that is away (README.md#outages).
const clock = require('./clock');

const PRODUCER_MS = 30_000;
/** ioredis gives up after about so long, with BullMQ's defaults. */
const PRODUCER_IN_JOB_MS = 5 * 60_000;
/** Long enough for a shard to move to another node. */
const HASTY_MS = 5000;
/** Each client of ioredis has this `maxRetriesPerRequest`, unless it is given another. */
const RETRIES_DEFAULT = 20;

/**
 * The options of a Redis client that matter here.
 * @typedef {object} RedisOptions
 * @property {boolean} [enableOfflineQueue]
 * @property {boolean} [disableOfflineQueue] The name in node-redis.
 * @property {number | null} [maxRetriesPerRequest]
 * @property {((attempt: number) => unknown) | null} [retryStrategy]
 * @property {number} [commandTimeout]
 * @property {number | string} [db]
 * @property {string} [url]
 */

/** @param {any} connection BullMQ's option: a client of Redis, or the options for one. */
const isClient = (connection) => typeof connection?.duplicate === 'function';

/**
 * @param {any} connection
 * @returns {RedisOptions}
 */
const redisOptionsOf = (connection) => (isClient(connection) ? { ...connection.options?.redisOptions, ...connection.options } : (connection ?? {}));

/** BullMQ's `retryStrategy`. @param {number} attempt */
const defaultPauseMs = (attempt) => Math.min(Math.max(Math.exp(attempt), 1000), 20_000);

class Patience {
  #options;
  #timeoutMs;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  #hasEnded = false;

  /**
   * @param {RedisOptions} options
   * @param {number} [timeoutMs] Only if the program has set it.
   */
  constructor(options, timeoutMs) {
    this.#options = options;
    this.#timeoutMs = timeoutMs;
  }

  /** Whether a call fails at once while the server is away. */
  get refusesOffline() {
    return this.#hasEnded || this.#options.enableOfflineQueue === false || this.#options.disableOfflineQueue === true;
  }

  /** How long a call may take, also if the server is there. */
  get commandTimeoutMs() {
    return Number(this.#options.commandTimeout) || undefined;
  }

  /** @param {boolean} runsJobs Whether the call may be that of a running job. */
  limitMs(runsJobs) {
    const countsAttempts = this.#options.maxRetriesPerRequest === null || this.#retriesMax !== undefined;
    return this.#timeoutMs ?? (countsAttempts ? Infinity : runsJobs ? PRODUCER_IN_JOB_MS : PRODUCER_MS);
  }

  /**
   * The same for a server that is there, but cannot store the call. Redis would fail it, whatever the options say about outages.
   * @param {boolean} runsJobs
   */
  refusedLimitMs(runsJobs) {
    if (this.refusesOffline || this.#retriesMax !== undefined) return Math.min(HASTY_MS, this.#timeoutMs ?? Infinity);
    return this.#timeoutMs ?? (runsJobs ? PRODUCER_IN_JOB_MS : PRODUCER_MS);
  }

  get #retriesMax() {
    const retries = this.#options.maxRetriesPerRequest;
    return typeof retries === 'number' && retries !== RETRIES_DEFAULT ? retries : undefined;
  }

  /**
   * Counts the attempts to connect that ioredis would make from now on, until `stop`.
   * @param {(hasEnded: boolean) => void} giveUp Called whenever ioredis would fail its open calls.
   */
  count(giveUp, attempt = 1) {
    const { retryStrategy = defaultPauseMs } = this.#options;
    if (this.#retriesMax === undefined && retryStrategy === defaultPauseMs) return;
    const pauseMs = retryStrategy?.(attempt);
    this.#hasEnded = typeof pauseMs !== 'number';
    if (this.#hasEnded || attempt % ((this.#retriesMax ?? Infinity) + 1) === 0) giveUp(this.#hasEnded);
    if (typeof pauseMs === 'number') this.#timer = clock.setTimeout(() => this.count(giveUp, attempt + 1), pauseMs).unref();
  }

  stop() {
    clock.clearTimeout(this.#timer);
    this.#hasEnded = false;
  }
}

/** That of workers, and of those who wait for events. */
const endless = () => new Patience({}, Infinity);

module.exports = { Patience, endless, isClient, redisOptionsOf };
