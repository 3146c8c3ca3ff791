'use strict';
// Copies the jobs that have not run yet, and the schedulers, from Redis (README.md#copy-the-jobs-from-redis).
const { setTimeout: sleep } = require('node:timers/promises');
const { Queue, createRedisBackend } = require('bullmq');
const { newJob, queueOf } = require('./convert');

const PAGE = 100;
/** Redis has the time of a delayed job in the upper bits of its score. */
const SCORES_PER_MS = 0x1000;
/** The keys of the jobs that have not run, in the order in which they would. Only BullMQ 5 writes to `paused`. */
const LISTS = ['paused', 'wait'];
const SORTED_SETS = ['prioritized', 'delayed', 'waiting-children'];
/** A scheduler's job that is due within this time is copied as a plain job, because the upsert may come too late for it. */
const DUE_MS = 1000;

/** Numbers are the server's own ids. */
const idOf = (id) => (/^\d+$/.test(id) ? `redis-${id}` : id);
const keyOf = (job) => job.toKey(job.id);
const nextJobId = ({ key, next }) => `repeat:${key}:${next}`;

class Copy {
  #sources = new Map();
  /** The queues to copy. */
  #queues;

  /** `redis` is a client of ioredis, and `backend` the result of `steadfast()`. */
  constructor({ redis, backend, prefix = 'bull', report = () => {} }) {
    Object.assign(this, { redis, backend, prefix, report });
    this.copiedKey = `${prefix}:copied-to-steadfast`;
  }

  /** Returns the numbers of jobs and schedulers that it has copied. */
  async run(names) {
    names = names?.length > 0 ? names : await this.#allNames();
    const queues = (this.#queues = names.map((name) => this.#source(`${this.prefix}:${name}`)));
    const options = { connection: {}, prefix: this.prefix, skipMetasUpdate: true };
    const targets = names.map((name) => new Queue(name, options, this.backend).on('error', () => {}));
    try {
      // Nothing in Redis changes unless the server takes calls.
      await targets[0]?.count();
      for (const queue of queues) await this.#checkFlows(queue, ['waiting-children']);
      for (const queue of queues) await queue.pause();
      for (const queue of queues) await this.#awaitWorkers(queue);
      // Refuse before the first job is copied. After that, the operator cannot resume the queues without running jobs twice.
      for (const queue of queues) await this.#checkFlows(queue);
      const counts = { jobs: 0, schedulers: 0 };
      for (const [index, queue] of queues.entries()) {
        await this.#copySettings(queue, targets[index]);
        counts.jobs += await this.#copyJobs(queue, targets[index].getBackend());
        await this.#copySchedulers(queue, targets[index], counts);
      }
      return counts;
    } finally {
      await Promise.all([...targets, ...this.#sources.values()].map((queue) => queue.close()));
    }
  }

  async #allNames() {
    const keys = (await this.redis.scanStream({ match: `${this.prefix}:*:meta`, count: 1000 }).toArray()).flat();
    const names = keys.map((key) => key.slice(this.prefix.length + 1, -':meta'.length));
    return [...new Set(names)].filter((name) => !name.includes(':')).sort();
  }

  #source(qualified) {
    const at = qualified.lastIndexOf(':');
    const options = { connection: this.redis, prefix: qualified.slice(0, at), skipMetasUpdate: true };
    if (!this.#sources.has(qualified)) this.#sources.set(qualified, new Queue(qualified.slice(at + 1), options, createRedisBackend));
    return this.#sources.get(qualified);
  }

  async #awaitWorkers(queue) {
    for (let count, round = 0; (count = await queue.getActiveCount()) > 0; round++) {
      if (round % 50 === 0) this.report(`${queue.name}: waiting until the old workers have finished ${count} jobs`);
      await sleep(100);
    }
  }

  /** The ids are from one moment, because the old workers move delayed jobs also in a paused queue. */
  async *#pages(queue, states = [...LISTS, ...SORTED_SETS]) {
    const replies = await this.redis.multi(states.map((state) => [LISTS.includes(state) ? 'lrange' : 'zrange', queue.toKey(state), 0, -1])).exec();
    const ids = replies.flatMap(([error, ids], index) => {
      if (error) throw error;
      return LISTS.includes(states[index]) ? ids.reverse() : ids;
    });
    for (let start = 0; start < ids.length; start += PAGE) {
      const page = ids.slice(start, start + PAGE);
      const isCopied = await this.redis.smismember(this.copiedKey, page.map(queue.toKey));
      yield (await Promise.all(page.filter((_, index) => !isCopied[index]).map((id) => queue.getJob(id)))).filter(Boolean);
    }
  }

  /** Pages of the jobs and flows that are not copied yet. */
  async *#trees(queue, states) {
    const ofSchedulers = new Set((await queue.getJobSchedulers()).map(nextJobId));
    const isNext = (job) => ofSchedulers.has(job.id) && job.attemptsStarted === 0;
    for await (const page of this.#pages(queue, states)) {
      const treeOf = async (job) => (isNext(job) || (await this.#comesWithParent(job)) ? [] : [await this.#tree(job)]);
      yield (await Promise.all(page.map(treeOf))).flat();
    }
  }

  async #checkFlows(queue, states) {
    for await (const _ of this.#trees(queue, states));
  }

  async #comesWithParent(job) {
    const parent = job.parentKey && (await this.#job(job.parentKey));
    if (!parent || parent.finishedOn) return false;
    const isMember = (set, member) => this.redis.sismember(set, keyOf(member));
    // The parent may have dropped this child, or an earlier run may have copied the parent without it.
    if (!(await isMember(`${job.parentKey}:dependencies`, job)) || (await isMember(this.copiedKey, parent))) return false;
    this.#checkQueue(parent);
    return true;
  }

  /** A queue that is not paused would go on with its part of the flow. */
  #checkQueue(job) {
    if (this.#queues.includes(this.#source(job.queueQualifiedName))) return;
    throw new Error(`a flow has the job ${keyOf(job)}, so copy its queue, too, or let the flow end in Redis; resume its queues if they are paused`);
  }

  /** A job and its descendants, parents first. */
  async #tree(job) {
    this.#checkQueue(job);
    const { unprocessed = [], processed = {}, ignored = {}, failed = [] } = await job.getDependencies();
    const children = await Promise.all(unprocessed.sort().map((key) => this.#job(key)));
    const hasEnded = Object.keys({ ...processed, ...ignored }).length + failed.length > 0 || children.some((it) => !it || it.finishedOn);
    if (hasEnded) throw new Error(`the flow of ${keyOf(job)} has begun, so it must end in Redis; resume its queues if they are paused`);
    job.waitsForChildren = children.length > 0;
    return [job, ...(await Promise.all(children.map((child) => this.#tree(child)))).flat()];
  }

  #job(key) {
    const at = key.lastIndexOf(':');
    return this.#source(key.slice(0, at)).getJob(key.slice(at + 1));
  }

  async #copySettings(queue, target) {
    const { concurrency, max, duration } = await queue.getMeta();
    if (concurrency) await target.setGlobalConcurrency(concurrency);
    if (max && duration) await target.setGlobalRateLimit(max, duration);
  }

  async #copyJobs(queue, target) {
    let count = 0;
    for await (const trees of this.#trees(queue)) count += await this.#add(trees, target);
    return count;
  }

  /** Returns the number of jobs. If the server refuses one tree, the others still count as copied, so that no second run doubles them. */
  async #add(trees, target) {
    const calls = await Promise.all(trees.map((tree) => Promise.all(tree.map((job, index) => this.#json(job, index === 0)))));
    const results = await Promise.allSettled(calls.map((jobs) => target.call('addMany', `{"jobs":[${jobs.join(',')}]}`)));
    const copied = trees.filter((_, index) => results[index].status === 'fulfilled').flat();
    if (copied.length > 0) await this.redis.sadd(this.copiedKey, copied.map(keyOf));
    const refused = results.findIndex(({ status }) => status === 'rejected');
    if (refused >= 0) throw new Error(`${keyOf(trees[refused][0])} is not copied: ${results[refused].reason.message}`);
    return copied.length;
  }

  async #json(job, isRoot) {
    const score = await this.redis.zscore(job.toKey('delayed'), job.id);
    const delay = job.waitsForChildren ? job.opts.delay : score ? Math.floor(score / SCORES_PER_MS) - job.timestamp : 0;
    const parent = isRoot ? undefined : { ...job.parent, id: idOf(job.parent.id) };
    // Redis has let these jobs pass. Now they come at once, so deduplication would drop them.
    const { deduplication, repeat, prevMillis, ...opts } = job.opts;
    const json = { name: job.name, data: JSON.stringify(job.data), opts: { ...opts, priority: job.priority, delay }, parent, timestamp: job.timestamp };
    // The jobs come in the order in which they would run.
    return newJob(json, idOf(job.id), { queue: queueOf(job.queueQualifiedName), waitsForChildren: job.waitsForChildren, lifo: false });
  }

  async #copySchedulers(queue, target, counts) {
    for (const scheduler of await queue.getJobSchedulers()) {
      const job = await queue.getJob(nextJobId(scheduler));
      if (job?.attemptsStarted !== 0 || (await this.redis.sismember(this.copiedKey, keyOf(job)))) continue;
      const soon = Date.now() + DUE_MS;
      const isDue = scheduler.next <= soon;
      if (!(await target.getJobScheduler(scheduler.key)) && (await upsert(target, scheduler, isDue ? soon : undefined))) counts.schedulers++;
      if (isDue) counts.jobs += await this.#add([[job]], target.getBackend());
      else await this.redis.sadd(this.copiedKey, keyOf(job));
    }
  }
}

/** With `after`, the scheduler leaves out its next job, and begins after that time. Returns its job, unless it has ended. */
async function upsert(queue, { key, name, next, pattern, every, tz, startDate, endDate, limit, iterationCount = 1, template }, after) {
  const left = limit && limit - iterationCount + (after ? 0 : 1);
  const inRhythm = () => (after ? next + every * (1 + Math.floor((after - next) / every)) : next);
  const times = every ? { every, startDate: inRhythm() } : { pattern, tz, startDate: after ? after + 1 : startDate };
  if (left === 0 || endDate < (times.startDate ?? 0)) return undefined;
  return queue.upsertJobScheduler(key, { ...times, endDate, limit: left }, { name, ...template });
}

module.exports = { Copy };
