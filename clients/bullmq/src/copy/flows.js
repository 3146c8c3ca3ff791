'use strict';
// Reads a job together with its flow. A flow is copied whole or not at all.
const { stateOf } = require('./changes');
const { CannotCopy } = require('./findings');
const { hasEnded } = require('./redis-queue');
const { tagOf } = require('./target');
const { cut, parse, translate, valueOf } = require('./translate');

/** @typedef {import('./redis-queue').Stored} Stored */
/** @typedef {import('./redis-queue').RedisQueue} RedisQueue */
/**
 * @typedef {object} Member One job of a flow. A job without a flow is the only member of its own.
 * @property {RedisQueue} queue
 * @property {string} id In Redis.
 * @property {string} [key] The hash that gets the mark. A child that was removed when it ended has none.
 * @property {string} [state] With one, later runs tell of its changes in Redis.
 * @property {import('./translate').Fields} fields
 * @property {string} data
 * @property {Member} [parent]
 * @property {string} [onFailure]
 */
/** @typedef {{queue: RedisQueue, id: string, state: 'pending' | 'completed' | 'ignored' | 'failed', value?: string, job?: Stored}} Child */

/** @type {Record<string, string>} */
const ON_FAILURE = { fpof: 'fail', cpof: 'continue', idof: 'ignore', rdof: 'forget' };

/**
 * @param {Stored} job
 * @returns {import('./translate').Fields | undefined}
 */
const linkOf = (job) => parse(`the parent of ${job.key}`, job.fields.parent);

/** @param {Stored} job */
const onFailureOf = (job) => ON_FAILURE[Object.keys(ON_FAILURE).find((flag) => linkOf(job)?.[flag]) ?? ''];

/** A flow has a job in a queue that the run does not copy. */
class LacksQueue extends CannotCopy {}

/**
 * Names all queues that a flow lacks.
 * @param {Stored[]} jobs
 */
function lackOf(jobs) {
  const queues = [...new Set(jobs.map(({ queue }) => queue))].filter(({ isChosen }) => !isChosen);
  const names = queues.map(({ qualified, prefix }) => `${qualified.slice(prefix.length + 1)}${prefix === 'bull' ? '' : ` (with --prefix ${prefix})`}`);
  return `its ${jobs.length} jobs can only move together, so add the ${names.length > 1 ? 'queues' : 'queue'} ${names.join(', ')} to the command`;
}

class Flows {
  /**
   * @param {import('./source').Source} source
   * @param {import('./findings').Findings} findings
   * @param {boolean} withFinished Otherwise, jobs that have ended are only copied for a parent that has not.
   * @param {boolean} isDry Then nobody has waited for the jobs that run.
   */
  constructor(source, findings, withFinished, isDry) {
    this.isDry = isDry;
    this.source = source;
    this.findings = findings;
    this.withFinished = withFinished;
  }

  /**
   * The flow that has this job, parents first. Its jobs count as seen afterwards, also if it cannot be copied.
   * @param {Stored} job
   * @returns {Promise<Member[]>}
   */
  async of(job) {
    let { root, copiedParent } = await this.#rootOf(job);
    let jobs = await this.#descend(root);
    // The way down can end at a parent that has ended in a queue that stays in Redis.
    if (![...jobs.keys()].some(({ key }) => key === job.key)) [root, copiedParent, jobs] = [job, undefined, await this.#descend(job)];
    for (const { queue, id } of jobs.keys()) queue.seen.add(id);
    try {
      const members = this.#members(jobs);
      if (copiedParent) members[0].fields.parent = { queue: copiedParent.queue.name, id: copiedParent.copiedAs, onFailure: onFailureOf(root) };
      return members;
    } catch (error) {
      if (!(error instanceof CannotCopy)) throw error;
      const why = error instanceof LacksQueue ? lackOf([...jobs.keys()]) : error.message;
      this.findings.problem(jobs.size > 1 ? `the flow of ${root.key}` : root.key, why, jobs.size);
      return [];
    }
  }

  /** @param {Stored} job */
  async #rootOf(job) {
    let root = job;
    const passed = new Set([job.key]);
    for (let child = job, parent; (parent = await this.#parentOf(child)) && !passed.has(parent.key); child = parent) {
      if (parent.copiedAs !== undefined) return { root, copiedParent: child === root && !hasEnded(root) ? parent : undefined };
      if (!hasEnded(parent) || (this.withFinished && parent.queue.isChosen)) root = parent;
      passed.add(parent.key);
    }
    return { root };
  }

  /**
   * Nothing if the parent is gone, or has dropped this child.
   * @param {Stored} job
   */
  async #parentOf({ key, fields: { parentKey } }) {
    if (!parentKey) return undefined;
    const { redis } = this.source;
    const places = await Promise.all([
      redis.sismember(`${parentKey}:dependencies`, key),
      redis.hexists(`${parentKey}:processed`, key),
      redis.hexists(`${parentKey}:failed`, key),
      redis.zscore(`${parentKey}:unsuccessful`, key),
    ]);
    if (!places.some(Boolean)) return undefined;
    const { queue, id } = await this.source.locate(parentKey);
    return queue.job(id);
  }

  /**
   * Each job of a flow with its children, level by level.
   * @param {Stored} root
   */
  async #descend(root) {
    /** @type {Map<Stored, Child[]>} */
    const jobs = new Map();
    const keys = new Set([root.key]);
    for (let level = [root]; level.length > 0; ) {
      const families = await Promise.all(level.map((job) => (job.hasChildren && job.copiedAs === undefined ? this.#childrenOf(job) : [])));
      // Two flows can be each other's children.
      level.forEach((job, index) => jobs.set(job, families[index].filter(({ queue, id }) => !keys.has(queue.key(id)) && keys.add(queue.key(id)))));
      level = level.flatMap((job) => jobs.get(job)?.flatMap((child) => child.job ?? []) ?? []);
    }
    return jobs;
  }

  /**
   * @param {Stored} parent
   * @returns {Promise<Child[]>}
   */
  async #childrenOf({ key }) {
    const { redis } = this.source;
    const [pending, completed, ignored, failed] = await Promise.all([
      redis.smembers(`${key}:dependencies`),
      redis.hgetall(`${key}:processed`),
      redis.hgetall(`${key}:failed`),
      redis.zrange(`${key}:unsuccessful`, 0, -1),
    ]);
    /** @type {Map<string, Pick<Child, 'state' | 'value'>>} */
    const states = new Map();
    for (const key of failed) states.set(key, { state: 'failed' });
    for (const [key, value] of Object.entries(ignored)) states.set(key, { state: 'ignored', value });
    for (const [key, value] of Object.entries(completed)) states.set(key, { state: 'completed', value });
    for (const key of pending) states.set(key, { state: 'pending' });
    /** @type {Map<RedisQueue, Map<string, Child>>} */
    const byQueue = new Map();
    for (const [key, state] of states) {
      const { queue, id } = await this.source.locate(key);
      byQueue.set(queue, (byQueue.get(queue) ?? new Map()).set(id, { queue, id, ...state }));
    }
    for (const [queue, children] of byQueue) {
      for await (const page of queue.pages([...children.keys()])) for (const job of page) adopt(/** @type {Child} */ (children.get(job.id)), job);
    }
    return [...byQueue.values()].flatMap((children) => [...children.values()]);
  }

  /** @param {Map<Stored, Child[]>} jobs */
  #members(jobs) {
    const [root] = jobs.keys();
    const members = [this.#member(root)];
    /** @type {[Member, Stored | undefined][]} */
    let level = [[members[0], root]];
    while (level.length > 0) {
      const next = level.flatMap(([member, job]) => (job ? this.#family(member, job, jobs.get(job) ?? []) : []));
      level = next.sort(([one], [other]) => inOrder(one, other));
      for (const [member] of level) members.push(member);
    }
    return members;
  }

  /**
   * @param {Member} member
   * @param {Stored} parent
   * @param {Child[]} children
   * @returns {[Member, Stored | undefined][]}
   */
  #family(member, parent, children) {
    // A parent that has ended needs none of the children that have gone their own way.
    const needed = children.filter(({ job, state }) => !hasEnded(parent) || (job ? job.copiedAs === undefined : state !== 'pending'));
    return needed.map((child) => {
      const { job, state } = child;
      if (!job && state === 'pending') throw new CannotCopy(`it waits for ${child.queue.key(child.id)}, which is gone; remove the flow from Redis`);
      const isDead = state === 'pending' && job?.state === 'failed';
      if (isDead && !hasEnded(parent)) this.findings.note(parent.queue, 'as in Redis, parents wait until somebody retries or removes a child that has failed', parent.id);
      const onFailure = isDead ? undefined : endOf(child, parent);
      return [{ ...(job ? this.#member(job) : remainsOf(child)), parent: member, onFailure }, job];
    });
  }

  /**
   * @param {Stored} job
   * @returns {Member}
   */
  #member(job) {
    const { queue, id, key } = job;
    if (!queue.isChosen) throw new LacksQueue();
    if (job.state === 'active' && this.isDry) this.findings.note(queue, 'old workers have jobs, for which the copy will wait', id);
    else if (job.state === 'active') throw new CannotCopy(`an old worker has the lock of ${key}; run the command again when the job or the lock has ended`);
    if (job.copiedAs !== undefined && !hasEnded(job)) throw new CannotCopy(`its job ${key} was copied earlier without it; add the parent on Steadfast yourself`);
    // Old programs replace the jobs of schedulers at each start, and a job that `keepLastIfActive` has kept is in no state.
    const state = id.startsWith('repeat:') || key !== queue.key(id) ? undefined : stateOf(job);
    return { queue, id, key, state, ...translate(job, this.findings) };
  }
}

/**
 * Of a child that has ended in a queue that stays in Redis, the parent only needs its own record.
 * @param {Child} child
 * @param {Stored} job
 */
function adopt(child, job) {
  // BullMQ 5 does not always tell the parent that a child is retried.
  if (!hasEnded(job)) child.state = 'pending';
  if (child.state === 'pending' || job.queue.isChosen) child.job = job;
}

/**
 * The rule that leaves a child with its parent as Redis has it.
 * @param {Child} child
 * @param {Stored} parent
 */
function endOf({ state, job }, parent) {
  const own = job && onFailureOf(job);
  if (state === 'ignored') return own === 'continue' && parent.state !== 'waiting-children' ? own : 'ignore';
  return state === 'failed' ? 'fail' : own;
}

/**
 * A child of which only its parent's record is left.
 * @param {Child} child
 * @returns {Member}
 */
function remainsOf({ queue, id, state, value }) {
  const end = state === 'completed' ? { state, result: valueOf(value) } : { state: 'failed', error: cut(value) };
  return { queue, id, fields: { queue: queue.name, history: { ...end, isRemoved: true } }, data: '{}' };
}

/**
 * Children that have ended come last, so that their parent does not wake before it has the others. One call has only one tag.
 * @param {Member} one
 * @param {Member} other
 */
function inOrder(one, other) {
  return (
    Number(!!one.fields.history?.state) - Number(!!other.fields.history?.state) ||
    (one.queue === other.queue ? 0 : tagOf(one.queue.name).localeCompare(tagOf(other.queue.name))) ||
    one.queue.placeOf(one.id) - other.queue.placeOf(other.id)
  );
}

module.exports = { Flows };
