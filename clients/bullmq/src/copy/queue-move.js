'use strict';
// Copies one queue: its settings, its jobs with their flows, and its schedulers.
const { randomUUID } = require('node:crypto');
const { BULL_EVENTS_AGE_MS, text, whole } = require('../convert');
const { pack, partsOf } = require('./calls');
const { Changes } = require('./changes');
const { CannotCopy } = require('./findings');
const { Ids } = require('./ids');
const { Outbox } = require('./outbox');
const { hasEnded } = require('./redis-queue');
const { Schedulers } = require('./schedulers');
const { PARKED } = require('./scripts');
const { isRefusal } = require('./target');

/** @typedef {import('./redis-queue').Stored} Stored */
/** @typedef {import('./flows').Member} Member */

/** A queue on Steadfast has such a label for each move that it has had. */
const LABEL = 'movedFromRedis:';
/** The server's automatic ids begin so far beyond those of Redis, where a producer may go on counting. */
const ID_GAP = 1_000_000;
/** So many jobs of flows are read before they are sent. */
const READ_AHEAD = 1000;

/** @param {Member[]} flow */
const nameOf = (flow) => `${flow.length > 1 ? 'the flow of ' : ''}${flow[0].key}`;

/** @param {Member[]} flow */
const sizeOf = (flow) => flow.filter(({ key }) => key).length;

class QueueMove {
  /**
   * @param {import('./redis-queue').RedisQueue} queue
   * @param {import('./move').Context} context
   */
  constructor(queue, context) {
    this.queue = queue;
    this.context = context;
    this.outbox = new Outbox(queue, context.target, context.findings);
    this.schedulers = new Schedulers(queue, context, (job) => this.#copyJobs([job]));
  }

  /**
   * Only reads. It fails if the caller may not add jobs, or an earlier run has copied the queue to somewhere else.
   * @param {boolean} again Whether to copy such a queue anew.
   */
  async check(again) {
    const { queue } = this;
    const { target, findings } = this.context;
    await target.rehearse(queue.name, []);
    const moves = Object.keys((await target.call(queue.name, 'describe')).settings?.labels ?? {}).filter((label) => label.startsWith(LABEL));
    if (queue.record.target && !moves.includes(LABEL + queue.move)) {
      const earlier = `an earlier run has copied ${queue.qualified} to ${queue.record.target}, but ${target.address} has no trace of that`;
      if (!again) throw new Error(`${earlier}. Check --url and --namespace. With --again, it copies all jobs anew, also those that have run since.`);
      queue.beginNewMove();
    }
    queue.hasOtherSource = moves.some((label) => label !== LABEL + queue.move);
    if (queue.hasOtherSource) findings.note(queue, 'another Redis database was copied to the same queue. If their jobs must stay apart, give each its own namespace');
    if (queue.record.target && !(await queue.isPaused())) findings.note(queue, 'it was resumed in Redis after an earlier run');
    if (await queue.has('groups')) findings.problem(`what the groups of ${queue.qualified} have`, 'the command cannot read the groups of BullMQ Pro');
  }

  /** Copies the settings that the program has not made on Steadfast. A later run leaves them alone. */
  async copySettings() {
    const { queue } = this;
    const { target, findings, isDry } = this.context;
    if (queue.record.target) return;
    const wasPaused = queue.record.wasPaused === 'true';
    if (wasPaused) findings.note(queue, 'it was paused in Redis, so it is paused on Steadfast until you resume it');
    if (isDry) return;
    const { settings = {} } = await target.call(queue.name, 'describe');
    const [concurrency, max, durationMs, eventsMax] = ['concurrency', 'max', 'duration', 'opts.maxLenEvents'].map((it) => whole(Number(queue.meta[it])) || undefined);
    const eventsAgeMs = queue.library === 'Bull' ? BULL_EVENTS_AGE_MS : undefined;
    const ours = { concurrency, rateLimit: max && durationMs && { max, durationMs }, eventsMax, eventsAgeMs };
    const set = Object.fromEntries(Object.entries(ours).filter(([name]) => settings[name] === undefined));
    if (wasPaused) await target.call(queue.name, 'pause');
    await target.call(queue.name, 'configure', { set: { ...set, labels: { [LABEL + queue.move]: '' } } });
    await queue.remember('keepsIds', queue.move);
    await queue.remember('target', target.address);
  }

  /** Keeps the server from giving out an id that Redis has given out, or will. Programs store ids, and cancel jobs with them. */
  async reserveIds() {
    const { queue } = this;
    const last = whole(Number(/\d+$/.exec((await queue.redis.get(queue.key('id'))) ?? '')?.[0])) || 0;
    await this.context.target.call(queue.name, 'configure', { idsAfter: (Math.ceil(last / ID_GAP) + 1) * ID_GAP });
  }

  /** Copies what this run has not seen yet. Returns whether there was a job to copy. */
  async pass() {
    const { queue } = this;
    const { ids, times } = await queue.list(this.context.withFinished);
    let hasFound = false;
    this.schedulers.begin(times);
    for await (const page of queue.pages(ids.filter((id) => !queue.seen.has(id)))) {
      const jobs = page.filter((job) => this.#isPlain(job) || !queue.seen.add(job.id));
      hasFound ||= jobs.length > 0;
      await this.#copyJobs([...jobs, ...(await this.#keptBy(page))]);
      if (!this.context.isDry) await queue.park(page);
      this.context.progress();
    }
    await this.schedulers.move();
    return hasFound;
  }

  /**
   * Whether a job is to be copied, and is not for the schedulers. One that has ended may still have been listed as active.
   * @param {Stored} job
   */
  #isPlain(job) {
    try {
      return !this.schedulers.claims(job) && job.copiedAs === undefined && (this.context.withFinished || !hasEnded(job));
    } catch (error) {
      if (!(error instanceof CannotCopy)) throw error;
      this.context.findings.problem(job.key, error.message, 1);
      return false;
    }
  }

  /**
   * The jobs that `keepLastIfActive` has kept for the end of these. They are in no list.
   * @param {Stored[]} jobs
   * @returns {Promise<Stored[]>}
   */
  async #keptBy(jobs) {
    // A copied job has given up its deduplication id, and the run may have been cut off right after that.
    const holders = jobs.filter((job) => (job.heldMs || (job.fields.deid && job.copiedAs !== undefined)) && job.state !== 'active');
    const kept = await Promise.all([...new Set(holders.map(({ fields }) => `dn:${fields.deid}`))].map((id) => this.queue.job(id)));
    return kept.flatMap((job) => (job && job.copiedAs === undefined ? [{ ...job, id: job.fields.jid ?? job.id }] : []));
  }

  /**
   * Returns whether it has copied all of them.
   * @param {Stored[]} jobs
   */
  async #copyJobs(jobs) {
    const { flows: reader, findings } = this.context;
    const problems = findings.problems.length;
    /** @type {Member[][]} */
    let flows = [];
    let count = 0;
    for (const job of jobs) {
      // It may have come with the flow of an earlier job.
      if ((job.fields.parentKey || job.hasChildren) && job.queue.seen.has(job.id)) continue;
      count += flows[flows.push(await reader.of(job)) - 1].length;
      if (count < READ_AHEAD) continue;
      await this.#copyFlows(flows);
      [flows, count] = [[], 0];
    }
    await this.#copyFlows(flows);
    return findings.problems.length === problems;
  }

  /** @param {Member[][]} flows */
  async #copyFlows(flows) {
    const { target, findings, isDry } = this.context;
    const ids = await new Ids(findings).load(target, flows.flat());
    /** @type {[Member[][], Member[][]]} */
    const [there, wanted] = [[], []];
    for (const flow of flows.filter((flow) => flow.length > 0)) {
      try {
        (ids.assign(flow) ? there : wanted).push(flow);
      } catch (error) {
        if (!(error instanceof CannotCopy)) throw error;
        findings.problem(nameOf(flow), error.message, sizeOf(flow));
      }
    }
    if (there.length > 0 && !isDry) await this.outbox.mark(there.flat());
    for (const call of pack(wanted)) await this.#send(call);
  }

  /**
   * If the server refuses a call, its halves show which flows are the cause.
   * @param {Member[][]} flows
   */
  async #send(flows) {
    const { target, findings, isDry } = this.context;
    try {
      if (!isDry) return await this.outbox.send(partsOf(flows));
      for (const part of partsOf(flows)) await target.rehearse(part[0].queue.name, part);
      findings.count(flows.flat());
    } catch (error) {
      if (!isRefusal(error)) throw error;
      if (flows.length === 1) return findings.problem(nameOf(flows[0]), error.message, sizeOf(flows[0]));
      await this.#send(flows.slice(0, flows.length >> 1));
      await this.#send(flows.slice(flows.length >> 1));
    }
  }

  /** Copies the deduplication ids that outlast their jobs, and tells of what stays. */
  async end() {
    const { queue } = this;
    const { findings, isDry, withFinished } = this.context;
    await this.schedulers.end();
    this.outbox.reportIncomplete();
    await new Changes(queue).report(this.context);
    const [completed, failed] = await Promise.all(['completed', 'failed'].map((state) => queue.redis.zcard(queue.key(state))));
    if (completed + failed > 0 && !withFinished) findings.note(queue, `${completed} completed and ${failed} failed jobs stay in Redis; --finished copies them, unless an earlier run has`);
    if (isDry) return;
    if (await queue.has(PARKED)) findings.note(queue, 'Bull no longer lists or cleans its copied jobs that wait; withdraw them on Steadfast');
    await this.#copyThrottles();
    await this.outbox.close();
    if (!(await queue.isPaused())) throw new Error(`somebody has resumed ${queue.qualified}, so its copied jobs may run on both sides`);
  }

  /** Each is held by a job that has ended and is gone. If another job holds the id, the server leaves that one out. */
  async #copyThrottles() {
    const { queue } = this;
    const { source, target } = this.context;
    const keys = source.deduplicationKeys.filter((key) => key.startsWith(queue.key('de:')));
    for (let start = 0; start < keys.length; start += READ_AHEAD) {
      const holders = keys.slice(start, start + READ_AHEAD).map(async (key) => {
        const deduplication = { id: text(key.slice(queue.key('de:').length)), ttlMs: await queue.redis.pttl(key) };
        if (deduplication.ttlMs <= 0 || (await target.isHeld(queue.name, deduplication.id))) return [];
        return [{ fields: { id: `redis-${randomUUID()}`, deduplication, history: { state: 'completed', isRemoved: true } } }];
      });
      await target.add(queue.name, (await Promise.all(holders)).flat()).catch((error) => {
        if (!isRefusal(error)) throw error;
        this.context.findings.note(queue, `the deduplication ids of jobs that have ended are not copied: ${error.message}`);
      });
    }
  }
}

module.exports = { LABEL, QueueMove };
