'use strict';
// Finds what old programs have done to jobs in Redis after these were copied. None of it reaches Steadfast.
//
// A removal, a new time and a retry show in a job's state, also in Bull, which has no events. An add that Redis has dropped,
// because a copied job has its id, only shows in the events. If some of these are missing, the queue's counter of adds tells
// whether there may have been one.
const { createHash } = require('node:crypto');
const { hasEnded } = require('./redis-queue');
const { dueAtOf, valueOf } = require('./translate');

/** @typedef {import('./redis-queue').RedisQueue} RedisQueue */
/** @typedef {import('./redis-queue').Stored} Stored */

const PAGE = 500;
/** An old worker makes a delayed job wait by its own clock, which may be so much ahead. */
const SKEW_MS = 60_000;

/** @type {Record<string, (key: string) => string>} */
const MESSAGES = {
  duplicated: (key) => `Redis has dropped a new job with the id of the copied job ${key}; add it on Steadfast, if it must run`,
  removed: (key) => `${key} was removed in Redis after it was copied; remove it on Steadfast, too, or replace it there if it was added again`,
  delayed: (key) => `${key} got another time in Redis after it was copied; change it on Steadfast, too`,
  changed: (key) => `${key} got other data or another priority in Redis after it was copied; change it on Steadfast, too`,
  ran: (key) => `${key} has run in Redis after it was copied; remove it on Steadfast, unless it has run there, too`,
  retried: (key) => `${key} was retried in Redis after it was copied; retry it on Steadfast, too`,
  unknown: (key) => `Redis may have dropped new jobs with the ids of copied jobs, and ${key} does not tell which; check what the old producers have added`,
};

/**
 * What the copy remembers of a job: `ended`, `pending` or the time for which it is delayed, and a digest of its priority and data.
 * @param {Stored} job
 */
function stateOf(job) {
  const digest = createHash('sha256').update(`${Number(job.fields.priority ?? 0)} ${job.fields.data}`).digest('hex').slice(0, 16);
  return `${hasEnded(job) ? 'ended' : job.state === 'delayed' ? dueAtOf(job) : 'pending'} ${digest}`;
}

/**
 * @param {string} before
 * @param {string | undefined} now Nothing if the job is gone.
 */
function changeOf(before, now) {
  if (before === now) return undefined;
  if (before === 'ended') return now && 'retried';
  if (now === undefined) return 'removed';
  if (now === 'ended') return 'ran';
  if (now === 'pending') return Number(before) > Date.now() + SKEW_MS ? 'delayed' : undefined;
  return 'delayed';
}

/**
 * @param {string} one The id of an event.
 * @param {string} other
 */
function isAfter(one, other) {
  const [[ms, count], [otherMs, otherCount]] = [one, other].map((id) => id.split('-').map(Number));
  return (ms - otherMs || count - otherCount) > 0;
}

class Changes {
  /** @type {Set<string>} Each is a key of MESSAGES, a space, and a job's id. */
  #found = new Set();
  /** @type {[string, string][]} New entries for the watched jobs that have changed. That of a removed job is empty. */
  #entries = [];
  #hasOwnIds = false;

  /** @param {RedisQueue} queue */
  constructor(queue) {
    this.queue = queue;
  }

  /**
   * Each run tells of all changes, until the operator has dealt with them.
   * @param {import('./move').Context} context
   */
  async report({ findings, isDry }) {
    const { queue } = this;
    const { before, now } = await queue.survey();
    if (!before || queue.record.move !== queue.move) return;
    await this.#compareStates();
    const isComplete = await this.#readEvents(before.event, now.event);
    if (!isComplete && this.#hasOwnIds && now.surplus > before.surplus) this.#found.add('unknown events');
    if (!isDry) await queue.settle(now, [...this.#found], this.#entries);
    const changes = [...new Set([...(await queue.redis.smembers(queue.missed)), ...this.#found])].sort();
    for (const change of changes) {
      const [kind] = change.split(' ');
      findings.problems.push(MESSAGES[kind](queue.key(change.slice(kind.length + 1))));
    }
    if (changes.length > 0) findings.note(queue, `when you have dealt with the changes of its copied jobs, delete the key ${queue.missed} in Redis`);
  }

  async #compareStates() {
    const { queue } = this;
    for await (const page of queue.redis.hscanStream(queue.watched, { count: PAGE })) {
      /** @type {Map<string, string>[]} */
      const [entries, states] = [new Map(), new Map()];
      for (let index = 0; index < page.length; index += 2) entries.set(page[index], page[index + 1]);
      for await (const jobs of queue.pages([...entries.keys()])) {
        for (const job of jobs) if (job.copiedAs !== undefined) states.set(job.id, stateOf(job));
        this.#hasOwnIds ||= jobs.some((job) => !hasEnded(job) && valueOf(job.fields.opts)?.jobId);
      }
      for (const [id, entry] of entries) {
        const now = states.get(id);
        // Earlier versions of the command have kept no digest.
        const [[event, before, oldDigest], [state, digest]] = [entry.split(' '), now?.split(' ') ?? []];
        const changes = [changeOf(before, state), oldDigest && digest && oldDigest !== digest && 'changed'].filter(Boolean);
        if (changes.length === 0) continue;
        for (const change of changes) this.#found.add(`${change} ${id}`);
        this.#entries.push([id, now ? `${event} ${now}` : '']);
      }
    }
  }

  /**
   * Returns whether Redis still has all events between these two.
   * @param {string} from
   * @param {string} to
   */
  async #readEvents(from, to) {
    const { queue } = this;
    let isComplete = true;
    for (let events; !events || events.length === PAGE; from = events.at(-1)?.[0] ?? to) {
      events = await queue.redis.xrange(queue.key('events'), from, to, 'COUNT', PAGE);
      isComplete &&= events[0]?.[0] === from;
      const changes = events.filter(([event, [, kind]]) => event !== from && (kind === 'duplicated' || kind === 'delayed'));
      const entries = await Promise.all(changes.map(([, [, , , id]]) => queue.redis.hget(queue.watched, id)));
      for (const [index, [event, [, kind, , id]]] of changes.entries()) {
        const [copiedAt, state] = entries[index]?.split(' ') ?? [];
        if (this.#found.has(`removed ${id}`)) continue;
        // A job that has ended blocks its id as it did before the move.
        if (copiedAt && state !== 'ended' && isAfter(event, copiedAt)) this.#found.add(`${kind} ${id}`);
      }
    }
    return isComplete;
  }
}

module.exports = { Changes, stateOf };
