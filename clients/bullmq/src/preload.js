'use strict';
// Gives a backend to each copy of BullMQ in this thread, now or when it is loaded. Node loads BullMQ as CommonJS, also for `import`.
const { existsSync } = require('node:fs');
const Module = require('node:module');
const { dirname, join } = require('node:path');

/** @typedef {(...args: any[]) => any} Factory */
/** @typedef {{ factory: Factory, refusesRedis: boolean }} Preloaded */

const CHOOSES_BACKEND = /[\\/]utils[\\/]create-backend\.js$/;
const CONNECTS_TO_REDIS = /[\\/]classes[\\/]redis-connection\.js$/;
const QUEUE_OF_BULL = /[\\/]bull[\\/]lib[\\/]queue\.js$/;

/** All copies of this package share it, so that the last `preload` counts. @type {{ current?: Preloaded }} */
const shared = (/** @type {any} */ (globalThis)[Symbol.for('steadfast-bullmq.preload')] ??= {});

const loadedModules = () => Object.values(require.cache ?? {}).filter((module) => module !== undefined);

/**
 * @param {Factory} factory
 * @param {boolean} refusesRedis Whether a library that only knows Redis gets an error. Otherwise it gets a warning.
 */
function preload(factory, refusesRedis) {
  const isFirst = shared.current === undefined;
  shared.current = { factory, refusesRedis };
  for (const module of loadedModules()) {
    serve(module);
    if (isFirst) guard(module);
  }
  if (!isFirst) return;
  // Node 20 has no public hook for `require`.
  const prototype = /** @type {any} */ (Module.prototype);
  const { load } = prototype;
  prototype.load = function (/** @type {unknown[]} */ ...args) {
    const result = load.apply(this, args);
    serve(this);
    guard(this);
    return result;
  };
}

/** @param {NodeJS.Module} module */
function serve({ filename, exports }) {
  if (CHOOSES_BACKEND.test(filename)) exports.setDefaultBackendFactory?.(shared.current?.factory);
}

/** BullMQ before version 6, and Bull, have no choice of a backend. @param {NodeJS.Module} module */
function guard(module) {
  const { filename, exports } = module;
  if (QUEUE_OF_BULL.test(filename) && typeof exports === 'function') module.exports = guarded(exports, 'Bull', filename);
  if (CONNECTS_TO_REDIS.test(filename) && exports.RedisConnection && !existsSync(join(dirname(filename), '../utils/create-backend.js'))) {
    exports.RedisConnection = guarded(exports.RedisConnection, 'BullMQ before version 6', filename);
  }
}

/**
 * @param {any} constructor It connects to Redis.
 * @param {string} library
 * @param {string} filename
 */
function guarded(constructor, library, filename) {
  let hasWarned = false;
  const object = () => {
    if (/^(1|true|yes)$/i.test(process.env.STEADFAST_JOBS_ALLOW_REDIS?.trim() ?? '')) return;
    const message = `${library} cannot use Steadfast, so its jobs go to Redis (${filename}). Upgrade it to BullMQ 6, or set STEADFAST_JOBS_ALLOW_REDIS=1.`;
    if (shared.current?.refusesRedis) throw new Error(message);
    if (!hasWarned) process.emitWarning(message);
    hasWarned = true;
  };
  return new Proxy(constructor, {
    construct: (...args) => (object(), Reflect.construct(...args)),
    apply: (...args) => (object(), Reflect.apply(...args)),
  });
}

/** Whether a loaded copy of BullMQ has this factory as its default. @param {Factory} factory */
const isDefault = (factory) => loadedModules().some((it) => CHOOSES_BACKEND.test(it.filename) && it.exports.getDefaultBackendFactory?.() === factory);

const refusesRedis = () => shared.current?.refusesRedis ?? false;

module.exports = { isDefault, preload, refusesRedis };
