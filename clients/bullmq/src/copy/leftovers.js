'use strict';
// Finds the jobs that a run leaves in Redis because it was not asked for their queues: those with other names, prefixes or databases.
const { Source } = require('./source');

/** Whether a job of it has neither ended nor been copied. @param {import('./redis-queue').RedisQueue} queue */
async function hasWork(queue) {
  // The marks of the jobs outlast an undo, and are set before the server has the call in the outbox.
  const areMarksTrue = queue.record.concurrency !== undefined && (await queue.redis.exists(queue.outbox)) === 0;
  for await (const page of queue.pages((await queue.list(false)).ids)) {
    if (page.some((job) => !job.isListed && !(areMarksTrue && job.copiedAs !== undefined))) return true;
  }
  return queue.has('groups');
}

/** Another program has keys that look like those of a queue, but have other types. @param {Error} error */
function unlessForeign(error) {
  if (!error.message.includes('WRONGTYPE')) throw error;
  return false;
}

/**
 * @param {Source} source
 * @param {string[]} names
 */
async function withWork(source, names) {
  const found = [];
  for (const name of names) if (await source.queue(name).then(hasWork).catch(unlessForeign)) found.push(name);
  return found;
}

/**
 * @param {import('ioredis').Redis} redis
 * @param {number} db
 */
async function withWorkIn(redis, db) {
  const client = redis.duplicate({ lazyConnect: true }).on('error', () => {});
  try {
    await client.connect();
    await client.select(db);
    const source = new Source(client);
    return await withWork(source, await source.discover([]));
  } finally {
    client.disconnect();
  }
}

/**
 * What is left, and how to copy it.
 * @param {Source} source
 * @param {string[]} others The qualified names of the queues in its database that the run has not copied.
 * @returns {Promise<{ what: string, remedy: string }[]>}
 */
async function leftovers(source, others) {
  const left = (await withWork(source, others)).map((what) => ({ what, remedy: 'include it with its name or --prefix' }));
  for (const db of await source.otherDatabases()) {
    const remedy = `run the command also with redis://HOST:PORT/${db}`;
    const names = await withWorkIn(source.redis, db).catch((error) => [`anything (${error.message})`]);
    left.push(...names.map((name) => ({ what: `${name} in database ${db}`, remedy })));
  }
  return left;
}

module.exports = { leftovers };
