'use strict';
// The queues of one Redis database.
const { randomUUID } = require('node:crypto');
const { RedisQueue } = require('./redis-queue');

/** One scan finds the keys that end with `:id` or `:meta`, and those of deduplication ids, which have `:de:`. */
const SCANNED = '*:[dim][de]*';
/** Only a queue has a key `id` or `meta`, and one of these beside it. */
const PARTS = ['wait', 'paused', 'active', 'delayed', 'prioritized', 'completed', 'failed', 'repeat', 'events', 'stalled-check', 'meta-paused'];
const DATABASES_MAX = 1024;

class Source {
  #run = randomUUID();
  /** @type {Map<string, Promise<RedisQueue>>} */
  #queues = new Map();
  /** @type {Set<string>} The qualified names of all queues in the database. */
  #names = new Set();
  /** @type {string[]} Keys that may be those of deduplication ids. */
  deduplicationKeys = [];

  /** @param {import('ioredis').Redis} redis */
  constructor(redis) {
    this.redis = redis;
  }

  /** @param {string} qualified */
  queue(qualified) {
    const queue = this.#queues.get(qualified) ?? new RedisQueue(this.redis, qualified, this.#run).load();
    this.#queues.set(qualified, queue);
    return queue;
  }

  /**
   * The queue and the id of a job. Prefixes, names and ids can all have colons, so the queues that exist decide.
   * @param {string} key
   */
  async locate(key) {
    const colons = [...key.matchAll(/:/g)].map(({ index }) => index).reverse();
    const at = colons.find((at) => this.#names.has(key.slice(0, at))) ?? colons[0];
    return { queue: await this.queue(key.slice(0, at)), id: key.slice(at + 1) };
  }

  /**
   * The queues with these names, or all with these prefixes. `others` are the qualified names of the rest.
   * @param {string[]} prefixes
   * @param {string[]} names
   */
  async choose(prefixes, names) {
    if (names.length === 0 && /cluster_enabled:1/.test(await this.#info('cluster'))) {
      throw new Error('this is one node of a Redis Cluster, which does not know all queues; name the queues that it has');
    }
    await this.discover(prefixes);
    const chosen = names.length > 0 ? await this.#named(prefixes, names) : await this.#all(prefixes);
    const queues = await Promise.all([...new Set(chosen)].map((name) => this.queue(name)));
    for (const queue of queues) queue.isChosen = true;
    return { queues, others: [...this.#names].filter((name) => !chosen.includes(name)).sort() };
  }

  /**
   * @param {string[]} prefixes
   * @param {string[]} names
   */
  async #named(prefixes, names) {
    const found = names.map((name) => prefixes.map((prefix) => `${prefix}:${name}`).filter((it) => this.#names.has(it)));
    const missing = names.filter((_, index) => found[index].length === 0);
    if (missing.length > 0) throw await this.#notFound(`no queue ${missing.join(', ')} with the prefix ${prefixes.join(' or ')}`);
    return found.flat();
  }

  /** @param {string[]} prefixes */
  async #all(prefixes) {
    const chosen = [];
    for (const name of [...this.#names].sort().filter((name) => prefixes.some((prefix) => name.startsWith(`${prefix}:`)))) {
      const queue = await this.queue(name);
      // Only Bull allows colons in a name. Otherwise they are part of another prefix.
      if (prefixes.includes(queue.prefix) || queue.library === 'Bull') chosen.push(name);
    }
    if (chosen.length === 0) throw await this.#notFound(`no queue with the prefix ${prefixes.join(' or ')}`);
    return chosen;
  }

  /** Returns the qualified names of all queues. @param {string[]} prefixes */
  async discover(prefixes) {
    /** @type {Set<string>} */
    const keys = new Set();
    for await (const page of this.redis.scanStream({ match: SCANNED, count: 5000 })) {
      for (const key of page) if (/:(id|meta)$|:de:/.test(key)) keys.add(key);
    }
    this.deduplicationKeys = [...keys].filter((key) => key.includes(':de:'));
    const candidates = [...new Set([...keys].flatMap((key) => /^(.*:.+):(?:id|meta)$/s.exec(key)?.[1] ?? []))];
    const areQueues = await Promise.all(candidates.map((name) => this.#isQueue(name, prefixes)));
    this.#names = new Set(candidates.filter((_, index) => areQueues[index]));
    return [...this.#names].sort();
  }

  /**
   * Other programs have such keys, too, and so has a job whose id ends with `:id`.
   * @param {string} name
   * @param {string[]} prefixes
   */
  async #isQueue(name, prefixes) {
    const [id, meta] = await Promise.all([this.redis.type(`${name}:id`), this.redis.type(`${name}:meta`)]);
    if (meta === 'hash' && (await this.redis.hexists(`${name}:meta`, 'opts.maxLenEvents'))) return true;
    if (id !== 'string' && (meta !== 'hash' || (await this.redis.hexists(`${name}:meta`, 'timestamp')))) return false;
    return prefixes.includes(name.slice(0, name.lastIndexOf(':'))) || (await this.redis.exists(PARTS.map((part) => `${name}:${part}`))) > 0;
  }

  /** The numbers of those that have keys. */
  async otherDatabases() {
    const listed = [...(await this.#info('keyspace')).matchAll(/^db(\d+):/gm)].map(([, number]) => Number(number));
    const numbers = listed.length > 0 ? listed : await this.#tryDatabases();
    return numbers.filter((number) => number !== Number(this.redis.options.db ?? 0));
  }

  /** Without `INFO`, it selects one after the other, until Redis has no more or forbids that. */
  async #tryDatabases() {
    const own = Number(this.redis.options.db ?? 0);
    /** @type {number[]} */
    const numbers = [];
    for (let number = 0; number < DATABASES_MAX && (await this.redis.select(number).catch(() => false)); number++) {
      if (await this.redis.randomkey().catch(() => true)) numbers.push(number);
    }
    await this.redis.select(own).catch(() => undefined);
    return numbers;
  }

  /** @param {string} what */
  async #notFound(what) {
    const [{ db = 0 }, databases] = [this.redis.options, await this.otherDatabases()];
    const queues = this.#names.size > 0 ? ` It has these queues, as PREFIX:NAME: ${[...this.#names].sort().join(', ')}.` : '';
    const elsewhere = databases.length > 0 ? ` Other databases have keys: ${databases.join(', ')}. Name one as in redis://HOST:6379/${databases[0]}.` : '';
    return new Error(`database ${db} of Redis has ${what}.${queues}${elsewhere}`);
  }

  /**
   * Some providers and access rules forbid this command.
   * @param {string} section
   */
  #info(section) {
    return this.redis.info(section).catch(() => '');
  }
}

module.exports = { Source };
