'use strict';
// The classes of BullMQ for each side. Version 5 is adapted as a whole, so it is loaded twice.
const { dirname } = require('node:path');
const { shared } = require('../../src/adapter');
const { adapt } = require('../../src/bullmq5');
const { backendOf } = require('../../src/bullmq5/links');

/** A copy of a package that nobody else has. */
function loadAnew(name) {
  const folder = dirname(require.resolve(name));
  const forget = () => Object.keys(require.cache).forEach((file) => file.startsWith(folder) && delete require.cache[file]);
  forget();
  const library = require(name);
  forget();
  return library;
}

/** BullMQ 5 on Steadfast, while other copies and clients in this process stay on Redis. */
function loadAdapted(name, factory) {
  const library = loadAnew(name);
  shared.current = { factory, refusesRedis: true };
  adapt(library);
  return library;
}

/** `name` is that of a package. */
function librariesOf(name, factory) {
  const library = require(name);
  if (!library.createRedisBackend) return { redis: { library }, ours: { library: loadAdapted(name, factory), backendOf } };
  return { redis: { library, factory: library.createRedisBackend }, ours: { library, factory, backendOf: (queue) => queue.getBackend() } };
}

module.exports = { librariesOf, loadAdapted };
