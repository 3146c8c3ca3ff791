'use strict';
// Recognises each copy of BullMQ and Bull that is loaded. It adapts the supported versions, and stops the others.
const { readFileSync } = require('node:fs');
const { join } = require('node:path');
const { adapts, allowsRedis, claim, shared } = require('./adapter');
const { noteQueueOnRedis } = require('./redis/keys');

/** The folder of a package, if the file is one that connects to Redis or completes its classes. */
const PART_OF_LIBRARY = /^(.*?)[\\/](?:lib[\\/]queue|dist[\\/](?:cjs[\\/])?classes[\\/](?:index|redis-connection))\.js$/;
const SUPPORTED = 'BullMQ 5, BullMQ 6 or Bull 4';

/** @typedef {{ name: string, version: string, folder: string }} Library */

/**
 * The manifest decides, because a package can be installed under any name.
 * @param {string} filename
 * @returns {Library | undefined}
 */
function libraryOf(filename) {
  const folder = PART_OF_LIBRARY.exec(filename)?.[1];
  if (folder === undefined) return undefined;
  try {
    const { name, version } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    return ['bull', 'bullmq'].includes(name) ? { name, version, folder } : undefined;
  } catch {
    // The program has a file of its own with such a path.
    return undefined;
  }
}

/**
 * Stops the program if it has loaded a version that cannot use Steadfast.
 * @param {Library} library
 */
function refuse({ name, version, folder }) {
  if (!adapts()) return;
  throw new Error(`${name} ${version} cannot use Steadfast (${folder}). Use ${SUPPORTED}, or set STEADFAST_JOBS_ALLOW_REDIS=1 to leave its jobs in Redis.`);
}

/** @type {Set<string>} */
const warned = new Set();

/** In the sandbox of a program that has only set the default of BullMQ 6, the others stay on Redis. @param {Library} library */
function warnOfRedis({ name, version, folder }) {
  if (adapts() || allowsRedis() || warned.has(folder)) return;
  warned.add(folder);
  process.emitWarning(`The jobs of ${name} ${version} go to Redis (${folder}). Preload steadfast-bullmq/register, or set STEADFAST_JOBS_ALLOW_REDIS=1.`);
}

/**
 * Calls `check` before the module connects to Redis.
 * @param {NodeJS.Module} module
 * @param {() => void} check
 */
function beforeConnecting(module, check) {
  /** @type {ProxyHandler<any>} */
  const handler = {
    construct: (...args) => (check(), Reflect.construct(...args)),
    apply: (...args) => (check(), Reflect.apply(...args)),
  };
  if (typeof module.exports === 'function') module.exports = new Proxy(module.exports, handler);
  else if (!module.exports.Queue) module.exports.RedisConnection = new Proxy(module.exports.RedisConnection, handler);
}

/** @param {any} bullmq The exports of version 5. */
function adaptBullMq5(bullmq) {
  if (bullmq.Queue && claim(bullmq.Queue)) require('./bullmq5').adapt(bullmq);
}

/** @param {NodeJS.Module} module It has just been loaded. */
function adaptOrRefuse(module) {
  const library = libraryOf(module.filename);
  if (!library) return;
  const release = `${library.name} ${parseInt(library.version, 10)}`;
  // It only connects to Redis if the program has chosen that backend for a queue.
  if (release === 'bullmq 6') return beforeConnecting(module, noteQueueOnRedis);
  if (release === 'bullmq 5') adaptBullMq5(module.exports);
  else if (release === 'bull 4') module.exports = require('./bull').adapt(module.exports, (path) => module.require(path));
  else {
    beforeConnecting(module, () => refuse(library));
    // Its first queue may come hours later. By now, the program has loaded its `.env`.
    setImmediate(refuse, library);
  }
  if (!shared.current?.refusesRedis) beforeConnecting(module, () => warnOfRedis(library));
}

/** @param {any} bullmq The exports of version 6. */
function adaptBullMq6(bullmq) {
  // A later `register` does not find this copy, so it looks the factory up each time.
  bullmq.setDefaultBackendFactory(/** @this {unknown} */ function (/** @type {unknown[]} */ ...args) {
    return shared.current?.factory.apply(this, args);
  });
  const prototype = bullmq.RedisConnection?.prototype;
  if (!prototype?.init || !claim(prototype)) return;
  const { init } = prototype;
  prototype.init = function (/** @type {unknown[]} */ ...args) {
    noteQueueOnRedis();
    return init.apply(this, args);
  };
}

/** For a copy that Node may not have loaded itself, such as one in a bundle. @param {any} bullmq Its exports. */
function adaptBundled(bullmq) {
  if (bullmq?.setDefaultBackendFactory) return adaptBullMq6(bullmq);
  // A bundle has no manifest. Version 5 has introduced this key.
  const isVersion5 = bullmq?.QueueKeys && 'marker' in new bullmq.QueueKeys().getKeys('any');
  if (!isVersion5) throw new TypeError("The option `bundled` must be all exports of BullMQ 5 or 6, as from `import * as bullmq from 'bullmq'`.");
  adaptBullMq5(bullmq);
}

module.exports = { adaptBundled, adaptOrRefuse };
