'use strict';
// The two backends that are compared: a Redis of the test's own, and the Steadfast server at a URL.
const { createRedisBackend } = require('bullmq');
const Redis = require('ioredis');
const { steadfast } = require('../..');
const { eventFields } = require('../../src/convert');
const { startRedis } = require('../support');

async function openBackends(url) {
  const server = await startRedis('--hz', '100');
  const client = new Redis({ path: server.path, maxRetriesPerRequest: null }).setMaxListeners(0);
  const redis = {
    factory: createRedisBackend,
    connection: client,
    // Redis wakes no worker when a limit is lifted, so they must ask.
    drainDelayOf: ({ weights }) => (weights.limitRate ? 0.2 : 2),
    eventsAfter: (queue, id) => client.xrange(queue.toKey('events'), `(${id}`, '+'),
  };
  const ours = {
    factory: steadfast({ url }),
    connection: {},
    // Longer than the test waits, so that it notices a worker that is not woken.
    drainDelayOf: () => 60,
    eventsAfter: async (queue, after) => (await queue.getBackend().call('events', { after })).events.map((event) => [event.id, eventFields(event)]),
  };
  return { redis, steadfast: ours, close: () => (client.disconnect(), server.stop()) };
}

module.exports = { openBackends };
