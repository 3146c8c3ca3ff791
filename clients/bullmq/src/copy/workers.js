'use strict';
// The wait for the jobs that old workers still have.
const { setTimeout: sleep } = require('node:timers/promises');

/** @typedef {import('./redis-queue').RedisQueue} RedisQueue */

const POLL_MS = 100;
const REPORT_MS = 5000;
/** A worker of Bull takes a job first, and locks it with a second command. */
const BULL_LOCKS_WITHIN_MS = 5000;
/** BullMQ's default. If no worker is connected, a longer lock is not worth the wait. */
const LOCK_MS = 30_000;

/**
 * Whether a worker may be connected. Some providers do not list their clients, or do not let them have names.
 * @param {RedisQueue} queue
 */
async function mayHaveWorker({ redis, qualified }) {
  const clients = String(await redis.client('LIST').catch(() => ''));
  const own = await redis.client('GETNAME').catch(() => null);
  if (!own || !clients.includes(` name=${own} `)) return true;
  const names = [...qualified.matchAll(/:/g)].map(({ index }) => qualified.slice(0, index + 1) + Buffer.from(qualified.slice(index + 1)).toString('base64'));
  return names.some((name) => clients.includes(` name=${name} `) || clients.includes(` name=${name}:w:`));
}

/**
 * How many active jobs may still end in Redis. A job without a lock cannot: its worker has died or has lost it.
 * @param {RedisQueue} queue
 * @param {number} pausedAt
 */
async function running(queue, pausedAt) {
  const ids = await queue.redis.lrange(queue.key('active'), 0, -1);
  if (queue.library === 'Bull' && performance.now() < pausedAt + BULL_LOCKS_WITHIN_MS) return ids.length;
  const locks = (await Promise.all(ids.map((id) => queue.redis.pttl(queue.key(`${id}:lock`))))).filter((ms) => ms !== -2);
  const short = locks.filter((ms) => ms >= 0 && ms <= LOCK_MS);
  return short.length === locks.length || (await mayHaveWorker(queue)) ? locks.length : short.length;
}

/**
 * Returns when no job of these paused queues runs, or after `waitMs`.
 * @param {RedisQueue[]} queues
 * @param {number} waitMs
 * @param {(line: string) => void} report
 */
async function awaitWorkers(queues, waitMs, report) {
  const pausedAt = performance.now();
  for (const queue of queues) {
    let reportAt = 0;
    for (let count; (count = await running(queue, pausedAt)) > 0; await sleep(POLL_MS)) {
      if (performance.now() >= pausedAt + Math.max(waitMs, queue.library === 'Bull' ? BULL_LOCKS_WITHIN_MS : 0)) break;
      if (performance.now() < reportAt) continue;
      report(`${queue.name}: waiting until the old workers have finished ${count} jobs`);
      reportAt = performance.now() + REPORT_MS;
    }
  }
}

module.exports = { awaitWorkers };
