'use strict';
// Moves the schedulers of one queue. Each loses its next job in Redis, so it runs there no longer, even if somebody resumes the
// queue. If an old program upserts it again, the new job waits in the paused queue, and the next run removes it.
const { isDeepStrictEqual } = require('node:util');
const { withJson } = require('../convert');
const { CannotCopy } = require('./findings');
const { hasEnded } = require('./redis-queue');
const { isStandard, mayReplace, rest, scheduleOf, schedulerOf, timeOf, upsertOf } = require('./schedule');
const { isRefusal } = require('./target');
const { priorityOf } = require('./translate');

/** @typedef {import('./redis-queue').Stored} Stored */
/** @typedef {import('./schedule').Schedule} Schedule */
/** @typedef {import('./translate').Fields} Fields */
/** @typedef {{move: string, isLegacy: boolean, id: string, fields: Stored['fields']}} Moved It has the job that was removed. */

/** It begins the fields of a queue's record that name its schedulers. */
const MOVED = 'scheduler:';
/** So many schedulers move at a time. */
const AT_ONCE = 100;

/** @param {Stored} job */
const hasBegun = ({ fields }) => fields.processedOn !== undefined;

/** @param {Stored} job */
const isDue = (job) => job.state !== 'delayed' || timeOf(job) <= Date.now();

/**
 * Whether a scheduler of the server adds the same jobs at the same times.
 * @param {Fields} one
 * @param {Fields} other
 */
function areTwins(one, other) {
  const essence = (/** @type {Fields} */ it) => [it.pattern, it.everyMs, it.timeZone, it.job.name, it.job.data ?? {}];
  return isDeepStrictEqual(essence(one), essence(other));
}

class Schedulers {
  /** @type {Map<string, number>} The next times in Redis, by key. */
  #times = new Map();
  /** @type {[string, Stored][]} */
  #jobs = [];
  /** @type {Set<string>} The keys of those that have had a job in this run. */
  #handled = new Set();
  /** @type {Map<string, Fields>} Those on Steadfast. */
  #theirs = new Map();
  /** @type {Fields[]} Those on Steadfast that Redis does not have. */
  #newOnes = [];
  /** @type {Set<string>} The ids of those that have replaced a repeatable job. */
  #twins = new Set();
  /** The queue's outbox takes one call at a time. */
  #copying = Promise.resolve(true);

  /**
   * @param {import('./redis-queue').RedisQueue} queue
   * @param {import('./move').Context} context
   * @param {(job: Stored) => Promise<boolean>} copyJob Returns whether it has copied the job.
   */
  constructor(queue, context, copyJob) {
    this.queue = queue;
    this.context = context;
    this.copyJob = copyJob;
  }

  /** @param {Map<string, number>} times */
  begin(times) {
    [this.#times, this.#jobs] = [times, []];
  }

  /**
   * Keeps a job for `move` if it is the next one of a scheduler, or an old program has added it for one that has moved.
   * @param {Stored} job
   */
  claims(job) {
    const key = schedulerOf(job, this.#times);
    if (key === undefined || hasEnded(job) || job.state === 'active') return false;
    const isClaimed = this.#hasMoved(key) ? !hasBegun(job) && job.copiedAs === undefined : this.#times.get(key) === timeOf(job);
    if (isClaimed) this.#jobs.push([key, job]);
    return isClaimed;
  }

  /** Moves the schedulers of the jobs that it has claimed. */
  async move() {
    const { findings } = this.context;
    const claimed = new Set(this.#jobs.map(([key]) => key));
    const jobs = [...this.#jobs, ...this.#ofEarlierMove().filter(([key]) => !claimed.has(key))];
    if (jobs.length > 0) await this.#load();
    const move = (/** @type {[string, Stored]} */ [key, job]) =>
      this.#move(key, job).catch((error) => {
        if (!(error instanceof CannotCopy || isRefusal(error))) throw error;
        findings.problem(`the scheduler ${key} of ${this.queue.qualified}`, error.message);
      });
    for (let start = 0; start < jobs.length; start += AT_ONCE) await Promise.all(jobs.slice(start, start + AT_ONCE).map(move));
  }

  /** Tells of the schedulers without a job, and removes the repeatable jobs that the program has replaced. */
  async end() {
    const { findings, target, isDry } = this.context;
    for (const key of this.#times.keys()) {
      if (this.#handled.has(key) || this.#hasMoved(key)) continue;
      findings.note(this.queue, 'schedulers without a next job have stopped in Redis, and are not copied', key);
    }
    const legacy = [...this.#times.keys()].filter((key) => this.#hasMoved(key) && this.#moved(key)?.isLegacy);
    if (legacy.length > 0) await this.#load();
    for (const id of legacy) {
      const ours = this.#theirs.get(id);
      if (!ours || !this.#takeTwin(ours)) continue;
      if (!isDry) await target.call(this.queue.name, 'removeScheduler', { id });
      findings.note(this.queue, 'repeatable jobs are removed from Steadfast, because the program has upserted the same under other ids', id);
    }
  }

  async #load() {
    const all = await this.context.target.all(this.queue.name, 'schedulers', { byId: true, limit: 1000 }, 'schedulers');
    this.#theirs = new Map(all.map((scheduler) => [scheduler.id, scheduler]));
    this.#newOnes = all.filter(({ id }) => !this.#times.has(id));
  }

  /**
   * @param {string} key
   * @returns {Moved | undefined}
   */
  #moved(key) {
    return JSON.parse(this.queue.record[MOVED + key] ?? 'null') ?? undefined;
  }

  /** @param {string} key */
  #hasMoved(key) {
    return this.#moved(key)?.move === this.queue.move;
  }

  /**
   * The jobs that a move to another server has removed.
   * @returns {[string, Stored][]}
   */
  #ofEarlierMove() {
    return [...this.#times.keys()].flatMap((key) => {
      const moved = this.#moved(key);
      if (!moved || this.#hasMoved(key) || this.#handled.has(key)) return [];
      const { id, fields } = moved;
      return [[key, { queue: this.queue, id, key: this.queue.key(id), fields, state: 'delayed' }]];
    });
  }

  /**
   * The scheduler of the program that replaces a repeatable job. Each replaces only one.
   * @param {Fields} ours
   */
  #takeTwin(ours) {
    const twin = this.#newOnes.find((it) => !this.#twins.has(it.id) && mayReplace(it.id, ours.id) && areTwins(ours, it));
    if (twin) this.#twins.add(twin.id);
    return twin;
  }

  /**
   * @param {string} key
   * @param {Stored} job
   */
  async #move(key, job) {
    const { queue } = this;
    this.#handled.add(key);
    const schedule = scheduleOf(key, await queue.redis.hgetall(queue.key(`repeat:${key}`)), job);
    if (!this.#hasMoved(key) && !job.isListed) await this.#start(schedule, job);
    else if (!this.#theirs.has(schedule.id) && !schedule.isLegacy) {
      this.context.findings.note(queue, 'schedulers have moved earlier and are no longer on Steadfast, so they are not copied again', key);
    }
    /** @type {Moved} */
    const moved = { move: queue.move, isLegacy: schedule.isLegacy, id: job.id, fields: job.fields };
    if (!this.context.isDry) await queue.handOver(job.id, MOVED + key, JSON.stringify(moved));
  }

  /**
   * Makes sure that Steadfast has the scheduler, and runs the time of its next job once.
   * @param {Schedule} schedule
   * @param {Stored} job
   */
  async #start(schedule, job) {
    const { args, job: template } = upsertOf(schedule);
    const ours = { ...args, job: { ...template.fields, data: JSON.parse(template.data) } };
    const theirs = this.#theirs.get(schedule.id) ?? (schedule.isLegacy ? this.#takeTwin(ours) : undefined);
    if (theirs) return this.#yield(ours, theirs, job);
    const isPlain = job.copiedAs !== undefined || (isStandard(schedule) && (isDue(job) || hasBegun(job)));
    if (isPlain) await this.#copyPlain(job);
    const wanted = isPlain ? rest(schedule, Date.now()) : schedule;
    if (wanted) await this.#upsert(wanted, job);
  }

  /**
   * The program's scheduler stays as it is. A job that is due in Redis still runs, unless that scheduler has a run for it.
   * @param {Fields} ours
   * @param {Fields} theirs
   * @param {Stored} job
   */
  async #yield(ours, theirs, job) {
    const { findings } = this.context;
    const hasRun = theirs.previousAt !== undefined;
    const isSame = areTwins(ours, theirs);
    if (!isSame && this.queue.hasOtherSource) throw new CannotCopy('Steadfast has another one with its id, perhaps from another Redis; remove one of the two');
    findings.note(this.queue, isSame ? 'Steadfast has these schedulers already' : 'Steadfast has other versions of these schedulers, which stay', theirs.id);
    if (hasBegun(job) || (isDue(job) && !hasRun && theirs.nextAt > Date.now() && theirs.nextAt !== timeOf(job))) await this.#copyPlain(job);
  }

  /** @param {Stored} job */
  async #copyPlain(job) {
    if (job.copiedAs !== undefined) return;
    this.#copying = this.#copying.then(() => this.copyJob(job));
    if (!(await this.#copying)) throw new CannotCopy(`it needs its job ${job.key}`);
  }

  /**
   * @param {Schedule} schedule
   * @param {Stored} last
   */
  async #upsert(schedule, last) {
    const { findings, target, isDry } = this.context;
    const { args, job } = upsertOf(schedule);
    job.fields.priority = priorityOf({ ...last, id: schedule.id, fields: {}, state: 'delayed' }, schedule.options, findings);
    if (isDry) await target.rehearse(this.queue.name, [{ ...job, fields: { ...job.fields, id: `repeat:${schedule.id}:${schedule.at}` } }]);
    else await target.call(this.queue.name, 'upsertScheduler', withJson(args, 'job', withJson(job.fields, 'data', job.data)));
    findings.counts.schedulers++;
    if (!isStandard(schedule)) findings.note(this.queue, 'the workers need a `repeatStrategy` for the patterns of these schedulers', schedule.id);
    if (!schedule.isLegacy) return;
    const advice = 'The same program goes on with it. For BullMQ 6, upsert it with this id; if you choose another, run the command again.';
    findings.note(this.queue, `The repeatable job ${JSON.stringify(schedule.name)} becomes the scheduler ${schedule.id}. ${advice}`);
  }
}

module.exports = { Schedulers };
