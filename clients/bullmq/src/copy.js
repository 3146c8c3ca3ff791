'use strict';
// Copies the jobs that have not run yet, and the schedulers, from Redis (README.md#copy-the-jobs-from-redis).
const { setTimeout: sleep } = require('node:timers/promises');
const { Queue, createRedisBackend } = require('bullmq');
const { newJob, queueOf } = require('./convert');

const PAGE = 100;
/** Redis has the time of a delayed job in the upper bits of its score. */
const SCORES_PER_MS = 0x1000;

/** Numbers are the server's own ids. */
const idOf = (id) => (/^\d+$/.test(id) ? `redis-${id}` : id);

class Copy {
  #sources = new Map();

  /** `redis` is a client of ioredis, and `backend` the result of `steadfast()`. */
  constructor({ redis, backend, prefix = 'bull', report = () => {} }) {
    Object.assign(this, { redis, backend, prefix, report });
    this.copiedKey = `${prefix}:copied-to-steadfast`;
  }

  /** Returns the numbers of jobs and schedulers that it has copied. */
  async run(names) {
    names = names?.length > 0 ? names : await this.#allNames();
    const queues = names.map((name) => this.#source(`${this.prefix}:${name}`));
    const options = { connection: {}, prefix: this.prefix, skipMetasUpdate: true };
    const targets = names.map((name) => new Queue(name, options, this.backend).on('error', () => {}));
    try {
      // Nothing in Redis changes unless the server takes calls.
      await targets[0]?.count();
      for (const queue of queues) await this.#checkFlows(queue);
      for (const queue of queues) await queue.pause();
      for (const queue of queues) await this.#awaitWorkers(queue);
      const counts = { jobs: 0, schedulers: 0 };
      for (const [index, queue] of queues.entries()) {
        await this.#copySettings(queue, targets[index]);
        counts.jobs += await this.#copyJobs(queue, targets[index].getBackend());
        counts.schedulers += await this.#copySchedulers(queue, targets[index]);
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

  async *#pages(queue, state) {
    for (let start = 0, jobs; (jobs = await queue.getJobs([state], start, start + PAGE - 1, true)).length > 0; start += PAGE) yield jobs;
  }

  async #checkFlows(queue) {
    for await (const parents of this.#pages(queue, 'waiting-children')) for (const parent of parents) await this.#tree(parent);
  }

  /** A job and its descendants, parents first. */
  async #tree(job) {
    const { unprocessed = [], processed = {}, ignored = {}, failed = [] } = await job.getDependencies();
    const children = await Promise.all(unprocessed.sort().map((key) => this.#job(key)));
    const hasEnded = Object.keys({ ...processed, ...ignored }).length + failed.length > 0 || children.some((it) => !it || it.finishedOn);
    if (hasEnded) throw new Error(`the flow of ${job.toKey(job.id)} has begun, so it must end in Redis; resume its queues if they are paused`);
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
    for (const state of ['waiting', 'prioritized', 'delayed', 'waiting-children']) {
      for await (const page of this.#pages(queue, state)) {
        const isCopied = await this.redis.smismember(this.copiedKey, page.map((job) => job.toKey(job.id)));
        // A child comes with its parent, and a scheduler adds its own job.
        const roots = page.filter((job, index) => !isCopied[index] && !job.parentKey && !job.repeatJobKey);
        const trees = await Promise.all(roots.map((root) => this.#tree(root)));
        const calls = await Promise.all(trees.map((tree) => Promise.all(tree.map((job) => this.#json(job)))));
        await Promise.all(calls.map((jobs) => target.call('addMany', `{"jobs":[${jobs.join(',')}]}`)));
        if (roots.length > 0) await this.redis.sadd(this.copiedKey, roots.map((job) => job.toKey(job.id)));
        count += trees.flat().length;
      }
    }
    return count;
  }

  async #json(job) {
    const score = await this.redis.zscore(job.toKey('delayed'), job.id);
    const delay = job.waitsForChildren ? job.opts.delay : score ? Math.floor(score / SCORES_PER_MS) - job.timestamp : 0;
    const parent = job.parent && { ...job.parent, id: idOf(job.parent.id) };
    const json = { name: job.name, data: JSON.stringify(job.data), opts: { ...job.opts, priority: job.priority, delay }, parent, timestamp: job.timestamp };
    // The jobs come in the order in which they would run.
    return newJob(json, idOf(job.id), { queue: queueOf(job.queueQualifiedName), waitsForChildren: job.waitsForChildren, lifo: false });
  }

  async #copySchedulers(queue, target) {
    let count = 0;
    for (const { key, name, next, pattern, every, tz, startDate, endDate, limit, iterationCount = 1, template } of await queue.getJobSchedulers()) {
      const hasNext = (await queue.getJob(`repeat:${key}:${next}`))?.attemptsStarted === 0;
      if (!hasNext || endDate < Date.now() || (await target.getJobScheduler(key))) continue;
      const times = every ? { every, startDate: next } : { pattern, tz, startDate };
      await target.upsertJobScheduler(key, { ...times, endDate, limit: limit && limit - iterationCount + 1 }, { name, ...template });
      count++;
    }
    return count;
  }
}

module.exports = { Copy };
