'use strict';
// The two backends that are compared: a Redis of the test's own, and the Steadfast server at a URL.
const Redis = require('ioredis');
const { steadfast } = require('../..');
const { withDebounced } = require('../../src/bullmq5/events');
const { eventFields } = require('../../src/convert');
const { startRedis } = require('../support');
const { librariesOf } = require('./libraries');
const { versionOf } = require('./versions');

async function openBackends(url, name = 'bullmq') {
  const libraries = librariesOf(name, steadfast({ url }));
  const server = await startRedis('--hz', '100');
  const client = new Redis({ path: server.path, maxRetriesPerRequest: null }).setMaxListeners(0);
  const redis = {
    ...libraries.redis,
    connection: client,
    // Redis wakes no worker when a limit is lifted, so they must ask.
    drainDelayOf: ({ weights }) => (weights.limitRate ? 0.2 : 2),
    eventsAfter: (queue, id) => client.xrange(queue.toKey('events'), `(${id}`, '+'),
  };
  const ours = {
    ...libraries.ours,
    connection: {},
    // Longer than the test waits, so that it notices a worker that is not woken.
    drainDelayOf: () => 60,
    async eventsAfter(queue, after) {
      const { events } = await ours.backendOf(queue).call('events', { after });
      const entries = events.map((event) => [event.id, eventFields(event)]);
      return versionOf(ours.library).isFive ? entries.flatMap(withDebounced) : entries;
    },
  };
  return { redis, steadfast: ours, close: () => (client.disconnect(), server.stop()) };
}

module.exports = { openBackends };
