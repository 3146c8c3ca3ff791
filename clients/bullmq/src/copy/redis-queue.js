'use strict';
// One queue in Redis, as Bull 4, BullMQ 5 or BullMQ 6 has stored it. It does not use their classes, whose reads can write.
const { randomBytes } = require('node:crypto');
const { queueOf } = require('../convert');
const scripts = require('./scripts');

const { COPIED, MISSED, PARKED, RECORD_KEY, WATCHED } = scripts;
const PAGE = 500;
/** Jobs leave these from the right. An active job goes first: if it is copied, its worker has died. */
const LISTS = [PARKED, 'active', 'paused', 'wait'];
const SORTED_SETS = ['prioritized', 'delayed', 'waiting-children'];
const FINISHED = ['completed', 'failed'];

/**
 * @typedef {object} Stored What Redis has of one job.
 * @property {RedisQueue} queue
 * @property {string} id
 * @property {string} key
 * @property {Record<string, string | undefined>} fields Those of its hash.
 * @property {'waiting' | 'delayed' | 'waiting-children' | 'active' | 'completed' | 'failed'} state It is only active while it has a lock.
 * @property {string} [score] In the sorted set of its state.
 * @property {string[]} [logs]
 * @property {boolean} [hasChildren]
 * @property {string} [heldMs] For how long it holds its deduplication id: -1 until it ends.
 * @property {boolean} [isListed] Version 0.1.0 of the command has copied it, and has put its key into one set for the prefix.
 * @property {string} [copiedAs] Its id on Steadfast.
 */
/** @typedef {{event: string, surplus: number}} Position See POSITION in scripts.js. */

/** @param {string} id */
const isNumber = (id) => /^[1-9]\d*$/.test(id) && Number.isSafeInteger(Number(id));

/** @param {Stored} job */
const hasEnded = (job) => FINISHED.includes(job.state);

class RedisQueue {
  /** @type {'Bull' | 'BullMQ 5' | 'BullMQ 6'} */
  library = 'BullMQ 6';
  /** @type {Record<string, string | undefined>} */
  meta = {};
  /** @type {Record<string, string | undefined>} What earlier runs have recorded. */
  record = {};
  /** The id of the move to one server. All its runs share it. */
  move = randomBytes(6).toString('hex');
  /** Bull keeps jobs with a priority in the same list as the others, and ahead of them. */
  hasPrioritiesFirst = false;
  /** Whether this run pauses and copies it. */
  isChosen = false;
  /** Whether the queue on Steadfast also has jobs of another move, such as one from another database. */
  hasOtherSource = false;
  /** @type {Set<string>} The ids of the jobs that this run has dealt with. */
  seen = new Set();
  /** @type {string[]} The ids of the last `list`. */
  #ids = [];
  /** @type {Map<string, number> | undefined} */
  #places;

  /**
   * @param {import('ioredis').Redis} redis
   * @param {string} qualified `prefix:name`
   * @param {string} run
   */
  constructor(redis, qualified, run) {
    this.redis = redis;
    this.qualified = qualified;
    this.run = run;
    /** Its name on Steadfast. */
    this.name = /** @type {string} */ (queueOf(qualified));
    this.prefix = qualified.slice(0, qualified.lastIndexOf(':'));
    this.recordKey = this.key(RECORD_KEY);
    this.outbox = this.key(`${RECORD_KEY}:outbox`);
    this.watched = this.key(WATCHED);
    this.missed = this.key(MISSED);
  }

  /** @param {string} end */
  key(end) {
    return `${this.qualified}:${end}`;
  }

  /** @param {string[]} ends */
  async has(...ends) {
    return (await this.redis.exists(ends.map((end) => this.key(end)))) > 0;
  }

  async load() {
    [this.meta, this.record] = await Promise.all([this.redis.hgetall(this.key('meta')), this.redis.hgetall(this.recordKey)]);
    const [hasJobs, hasEvents, hasPriorities] = await Promise.all(['id', 'events', 'priority'].map((end) => this.has(end)));
    // BullMQ writes an event for each job.
    this.library = hasJobs && !hasEvents ? 'Bull' : /^bullmq:6\./.test(this.meta.version ?? '') ? 'BullMQ 6' : 'BullMQ 5';
    this.hasPrioritiesFirst = this.library === 'Bull' && hasPriorities;
    if (this.meta.concurrency === '0') this.meta.concurrency = this.record.concurrency;
    this.move = this.record.move ?? this.move;
    this.record.wasPaused ??= String((await this.isPaused()) && !(await this.redis.exists(`${this.prefix}:${COPIED}`)));
    return this;
  }

  /** Whether its jobs keep their automatic ids. They do, unless an earlier version has copied some. */
  get keepsIds() {
    return !this.record.target || this.record.keepsIds === this.move;
  }

  /** Forgets which jobs are copied. */
  beginNewMove() {
    this.move = randomBytes(6).toString('hex');
    this.record.target = undefined;
  }

  async isPaused() {
    return this.library === 'Bull' ? this.has('meta-paused') : (await this.redis.hexists(this.key('meta'), 'paused')) === 1;
  }

  /**
   * @param {string} script
   * @param {string[]} keys
   * @param {string[]} args
   */
  #eval(script, keys, args) {
    return this.redis.call('eval', [script, keys.length + 1, this.recordKey, ...keys, this.key(''), ...args]);
  }

  async pause() {
    await this.#eval(scripts.PAUSE, [this.outbox], [this.run, this.library, this.move, String(this.record.wasPaused), this.record.move ?? '']);
    // An earlier run may have gone on until now.
    this.record = await this.redis.hgetall(this.recordKey);
  }

  /**
   * @param {string} field
   * @param {string} [value] Without one, the field is removed.
   */
  async remember(field, value) {
    await this.#eval(scripts.RECORD, [], [this.run, field, ...(value === undefined ? [] : [value])]);
    this.record[field] = value;
  }

  /**
   * Bull has no global concurrency, so its copied jobs must leave the places from which workers get them.
   * @param {Stored[]} jobs
   */
  async park(jobs) {
    const ids = jobs.filter((job) => job.state !== 'active' && !hasEnded(job)).map(({ id }) => id);
    if (this.library === 'Bull') await this.#eval(scripts.PARK, [], [this.run, ...ids]);
  }

  /** Leaves it paused, and lets its copied jobs run after a resume. */
  async undo() {
    await this.pause();
    await this.#eval(scripts.UNDO, [], [this.run]);
    await this.reopen();
  }

  /** From now on, Redis fails each add. */
  async close() {
    await this.#eval(scripts.CLOSE, [], [this.run]);
  }

  /** Returns whether it was closed. */
  async reopen() {
    return (await this.#eval(scripts.REOPEN, [], [])) === 1;
  }

  /** Fails if another run has taken over. */
  checkOwner() {
    return this.remember('owner', this.run);
  }

  /**
   * The ids of its jobs in the order in which they would run, and the next times of its schedulers. They are from one moment,
   * because the old workers move delayed jobs also in a paused queue.
   * @param {boolean} withFinished
   */
  async list(withFinished) {
    const sets = withFinished ? [...SORTED_SETS, ...FINISHED] : SORTED_SETS;
    const transaction = this.redis.multi().zrange(this.key('repeat'), 0, -1, 'WITHSCORES');
    for (const list of LISTS) transaction.lrange(this.key(list), 0, -1);
    for (const set of sets) transaction.zrange(this.key(set), 0, -1);
    const [repeats, ...states] = ((await transaction.exec()) ?? []).map(([error, reply]) => {
      if (error) throw error;
      return /** @type {string[]} */ (reply);
    });
    // A new job can have the id of a parked one that was removed.
    [this.#ids, this.#places] = [[...new Set(states.flatMap((ids, index) => (index < LISTS.length ? ids.reverse() : ids)))], undefined];
    const times = new Map(repeats.flatMap((key, index) => (index % 2 === 0 ? [[key, Number(repeats[index + 1])]] : [])));
    return { ids: this.#ids, times };
  }

  /** @param {string} id */
  placeOf(id) {
    this.#places ??= new Map(this.#ids.map((id, place) => [id, place]));
    return this.#places.get(id) ?? this.#ids.length;
  }

  /**
   * The jobs with these ids, page by page. It leaves out those that do not exist.
   * @param {string[]} ids
   * @returns {AsyncGenerator<Stored[]>}
   */
  async *pages(ids) {
    for (let start = 0; start < ids.length; ) {
      const wanted = ids.slice(start, start + PAGE);
      /** @type {(Stored | false)[]} */
      const jobs = JSON.parse(String(await this.#eval(scripts.READ, [], [`${this.prefix}:${COPIED}`, ...wanted])));
      start += jobs.length;
      yield jobs.flatMap((job, index) => (job ? [this.#identify(job, wanted[index])] : []));
    }
  }

  /**
   * @param {Stored} job
   * @param {string} id
   */
  #identify(job, id) {
    const mark = job.fields[COPIED];
    const listedAs = job.isListed ? id.replace(/^\d+$/, 'redis-$&') : undefined;
    const copiedAs = mark?.startsWith(this.markOf('')) ? mark.slice(this.markOf('').length) : listedAs;
    return Object.assign(job, { queue: this, id, key: this.key(id), copiedAs });
  }

  /** @param {string} id That of a job on Steadfast. */
  markOf(id) {
    return `${this.move} ${id}`;
  }

  /** @param {string} id */
  async job(id) {
    for await (const [job] of this.pages([id])) return /** @type {Stored | undefined} */ (job);
  }

  /**
   * Stores a call for the server, and marks its jobs as copied, all at once.
   * @param {string} call
   * @param {{key: string, home: string, mark: string, state?: string}[]} marks `home` begins the keys of the job's queue. A job with a state is watched.
   */
  async enqueue(call, marks) {
    const args = [this.run, call, ...marks.map(({ home, mark, state }) => JSON.stringify({ home, mark, state }))];
    await this.#eval(scripts.ENQUEUE, [this.outbox, ...marks.map(({ key }) => key)], args);
  }

  /** @param {string[]} refused The keys of the jobs of the outbox's call that are not copied after all. */
  async dequeue(refused) {
    await this.#eval(scripts.DEQUEUE, [this.outbox, ...refused], [this.run]);
  }

  /** @returns {Promise<{now: Position, before: Position | false}>} Changes are known up to `before`, if any job is watched. */
  async survey() {
    return JSON.parse(String(await this.#eval(scripts.SURVEY, [], [])));
  }

  /**
   * Records the changes of copied jobs up to a position.
   * @param {Position} position
   * @param {string[]} changes
   * @param {[string, string][]} entries
   */
  async settle(position, changes, entries) {
    await this.#eval(scripts.SETTLE, [], [this.run, JSON.stringify([position, changes, entries])]);
  }

  /**
   * Removes the next job of a scheduler, and records in its place that Steadfast has the scheduler.
   * @param {string} id
   * @param {string} field
   * @param {string} value
   */
  async handOver(id, field, value) {
    await this.#eval(scripts.HAND_OVER, [], [this.run, id, field, value]);
    this.record[field] = value;
  }
}

module.exports = { RedisQueue, hasEnded, isNumber };
