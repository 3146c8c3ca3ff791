'use strict';
// Recognises the Redis keys of queues that are on Steadfast.

/** Whatever its name, only a queue has these keys. */
const WELL_KNOWN = /^(wait|paused|active|delayed|priority|prioritized|waiting-children|completed|failed|stalled|repeat|meta|events|id|\d+)$/;
/** A program may make a queue for each of its users. */
const QUEUES_MAX = 10_000;
/** Longer arguments are values. */
const KEY_LENGTH_MAX = 2000;

/** All copies of this package share them. @type {{ prefixes: Set<string>, queues: Set<string>, hasQueueOnRedis?: boolean }} */
const known = (/** @type {any} */ (globalThis)[Symbol.for('steadfast-bullmq.keys')] ??= { prefixes: new Set(['bull']), queues: new Set() });

/**
 * @param {string} prefix
 * @param {string} name
 */
function noteQueue(prefix, name) {
  if (known.queues.size >= QUEUES_MAX) return;
  known.prefixes.add(prefix);
  known.queues.add(`${prefix}:${name}`);
}

/** From now on, only the keys of the queues that `noteQueue` has got count. */
function noteQueueOnRedis() {
  known.hasQueueOnRedis = true;
}

/** The part of a key or pattern after the name of its queue. @param {string} key */
function partOf(key) {
  for (const { index } of key.matchAll(/[:*]/g)) {
    const [head, rest] = [key.slice(0, index), key.slice(index + 1)];
    if (known.queues.has(head)) return rest;
    if (!known.prefixes.has(head) || known.hasQueueOnRedis) continue;
    const [name, part = ''] = rest.split(':');
    // Programs keep their own data under other prefixes, too.
    const isOfQueue = head === 'bull' ? key.includes('*') || WELL_KNOWN.test(part) : name === '*' && WELL_KNOWN.test(part);
    if (isOfQueue) return key.includes('*') ? '*' : part;
  }
  return undefined;
}

/** The first of these that is a key of a queue. @param {unknown[]} candidates */
function findQueueKey(candidates) {
  for (const candidate of candidates) {
    const isText = typeof candidate === 'string' || Buffer.isBuffer(candidate);
    const key = isText && candidate.length <= KEY_LENGTH_MAX ? String(candidate) : '';
    const part = partOf(key);
    if (part !== undefined) return { key, part };
  }
  return undefined;
}

module.exports = { findQueueKey, noteQueue, noteQueueOnRedis };
