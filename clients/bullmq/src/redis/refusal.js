'use strict';
// The error for a raw Redis call that is meant for a queue. It names the call, and the method that replaces it.

const CODE = 'ERR_STEADFAST_RAW_REDIS';
/** Programs swallow errors, so each kind of refusal is also printed once. @type {Set<string>} */
const printed = new Set();

const COUNTS = /^(llen|zcard|zcount|scard)$/;
const REMOVES = /^(del|unlink|lrem|ltrim|zrem\w*|hdel|srem|xtrim|flush\w+)$/;
const WRITES = /^(set\w*|hm?set\w*|[lr]push|zadd|sadd|xadd|publish)$/;

/** For the part of a key after the queue's name: what reads, writes and removes it. @type {[RegExp, string, string, string][]} */
const REPLACEMENTS = [
  [/^$|[*?]/, 'queue.getJobs(), or `steadfast job queues` to list the queues', 'queue.add()', 'queue.obliterate()'],
  [/^repeat(:[^:]+)?$/, 'queue.getJobSchedulers() or getRepeatableJobs()', 'queue.upsertJobScheduler() or the option repeat', 'queue.removeJobScheduler() or removeRepeatableByKey()'],
  [/^(wait|paused|active|delayed|priority|prioritized|waiting-children|completed|failed|stalled)$/, 'queue.getJobs()', 'queue.add()', 'queue.clean() or job.remove()'],
  [/^meta/, 'queue.isPaused() or getGlobalConcurrency()', 'queue.pause() or setGlobalConcurrency()', 'queue.resume() or removeGlobalConcurrency()'],
  [/^events$/, 'QueueEvents', 'QueueEventsProducer', 'queue.trimEvents()'],
  [/^limiter/, 'queue.getRateLimitTtl()', 'queue.rateLimit()', 'queue.removeRateLimitKey()'],
  [/^metrics/, 'queue.getMetrics()', 'the option metrics', 'queue.obliterate()'],
  [/^de:/, 'queue.getDeduplicationJobId()', 'the option deduplication', 'queue.removeDeduplicationKey()'],
  [/:logs$/, 'queue.getJobLogs()', 'job.log()', 'job.clearLogs()'],
  [/:lock$/, 'job.isActive()', 'job.extendLock()', 'job.moveToFailed()'],
  [/:(dependencies|processed|failed|unsuccessful)$/, 'job.getDependencies()', 'FlowProducer', 'job.removeChildDependency()'],
  [/./s, 'queue.getJob()', 'job.updateData()', 'job.remove()'],
];

/**
 * @param {string} command In lower case.
 * @param {string} part
 */
function replacementOf(command, part) {
  const [, reads, writes, removes] = REPLACEMENTS.find(([pattern]) => pattern.test(part)) ?? [];
  if (COUNTS.test(command) && reads === 'queue.getJobs()') return 'queue.getJobCounts()';
  if (REMOVES.test(command)) return removes;
  return WRITES.test(command) ? writes : reads;
}

/**
 * @param {string} command
 * @param {{ key: string, part: string }} [target] The key of a queue, and its part after the queue's name.
 */
function refusal(command, target) {
  const message = target
    ? `The Redis call ${command} ${target.key} cannot work, because the queue is on Steadfast. Use ${replacementOf(command.toLowerCase(), target.part)}.`
    : `The Redis call ${command} cannot work on the client of a queue that is on Steadfast. For jobs, use methods such as queue.getJobs(). For other data, use a Redis client of your own.`;
  const kind = `${command} ${target && replacementOf(command.toLowerCase(), target.part)}`;
  if (!printed.has(kind)) process.emitWarning(message, { code: CODE });
  printed.add(kind);
  return Object.assign(new Error(message), { code: CODE });
}

module.exports = { refusal };
