'use strict';
// Recognises the Redis keys of queues that are on Steadfast.

/** Whatever its name, only a queue has these keys. */
const WELL_KNOWN = /^(wait|paused|active|delayed|priority|prioritized|waiting-children|completed|failed|stalled|repeat|meta|events|id|\d+)$/;
/** The further keys of a queue, except those of jobs with a custom id. */
const FURTHER = /^(\*?$|(repeat|de|limiter|metrics|marker|pc|meta-paused|stalled-check)(:|$))|^\d+:lock$|:(logs|dependencies|processed|unsuccessful)$/;
/** Any argument of these may be a key or a pattern. The others have theirs first, and a value may look like a key. */
const MANY_KEYS = /^(del|unlink|exists|mget|watch|scan|eval\w*|fcall\w*|xread\w*|xinfo|xgroup|memory|object|rename\w*|copy|\w*move|\w*pop\w*|p?subscribe|[sz](union|inter|diff)\w*)$/i;
/** A program may make a queue for each of its users. */
const QUEUES_MAX = 10_000;
/** Longer arguments are values. */
const KEY_LENGTH_MAX = 2000;

/** All copies of this package share them. @type {{ prefixes: Set<string>, queues: Set<string>, ofBull?: Set<string>, hasQueueOnRedis?: boolean }} */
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

/** @param {string} qualified */
function noteQueueOfBull(qualified) {
  if (known.queues.has(qualified)) (known.ofBull ??= new Set()).add(qualified);
}

/** Which library this process has opened a queue with. @param {string} qualified */
const libraryOf = (qualified) => (known.ofBull?.has(qualified) ? 'Bull' : known.queues.has(qualified) ? 'BullMQ' : undefined);

/** The program has chosen Redis for a queue, perhaps to drain one of the same name. From now on, no key counts. */
function noteQueueOnRedis() {
  known.hasQueueOnRedis = true;
}

const hasQueueOnRedis = () => known.hasQueueOnRedis === true;

/**
 * The part of a key or pattern after the name of its queue. Keys that the libraries do not use are the program's own.
 * @param {string} key
 * @param {boolean} isHash A job is a hash.
 */
function partOf(key, isHash) {
  // The name of one queue may begin with that of another.
  for (const { index } of [...key.matchAll(/[:*]/g)].reverse()) {
    const [head, rest] = [key.slice(0, index), key.slice(index + 1)];
    if (known.queues.has(head)) {
      const isJob = isHash && !rest.includes(':');
      return isJob || WELL_KNOWN.test(rest) || FURTHER.test(rest) ? rest : undefined;
    }
    if (!known.prefixes.has(head)) continue;
    const [name, part = ''] = rest.split(':');
    const isOfQueue = head === 'bull' ? key.includes('*') || WELL_KNOWN.test(part) : name === '*' && WELL_KNOWN.test(part);
    if (isOfQueue) return key.includes('*') ? '*' : part;
  }
  return undefined;
}

/**
 * The first argument of a command that is a key of a queue.
 * @param {string} command
 * @param {unknown[]} args
 */
function findQueueKey(command, args) {
  if (known.hasQueueOnRedis) return undefined;
  const candidates = MANY_KEYS.test(command) ? args : args.slice(0, 1);
  for (const candidate of candidates) {
    const isText = typeof candidate === 'string' || Buffer.isBuffer(candidate);
    const key = isText && candidate.length <= KEY_LENGTH_MAX ? String(candidate) : '';
    const part = partOf(key, /^h/i.test(command));
    if (part !== undefined) return { key, part };
  }
  return undefined;
}

module.exports = { findQueueKey, hasQueueOnRedis, libraryOf, noteQueue, noteQueueOfBull, noteQueueOnRedis };
