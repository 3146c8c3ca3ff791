'use strict';
// Gives a backend to each copy of BullMQ in this thread, now or when it is loaded. Node loads BullMQ as CommonJS, also for `import`.
const Module = require('node:module');
const { allowsRedis, shared } = require('./adapter');
const { adaptOrRefuse } = require('./libraries');
const { guardRedis } = require('./redis/guard');
const { watchSockets } = require('./redis/wire');

/** @typedef {(...args: any[]) => any} Factory */

const CHOOSES_BACKEND = /[\\/]utils[\\/]create-backend\.js$/;
const CONNECTS_TO_REDIS = /[\\/]classes[\\/]redis-connection\.js$/;
const HAS_WORKER = /[\\/]classes[\\/]worker\.js$/;

/** Before an `import` runs, Node puts empty entries into the cache for the files whose exports it has looked up. */
const loadedModules = () => /** @type {NodeJS.Module[]} */ (Object.values(require.cache ?? {}).filter((module) => module && module.loaded !== false));

/**
 * @param {Factory} factory
 * @param {boolean} refusesRedis Whether BullMQ 5 and Bull use Steadfast too. Otherwise they stay on Redis, with a warning.
 */
function preload(factory, refusesRedis) {
  const isFirst = shared.current === undefined;
  shared.current = { factory, refusesRedis };
  watchSockets();
  if (isFirst) forEachModule((module) => [serve, adaptOrRefuse, guardRedis].forEach((visit) => visit(module)));
  else loadedModules().forEach(serve);
}

/** @param {(module: NodeJS.Module) => void} visit It gets the modules that are loaded, and all later ones. */
function forEachModule(visit) {
  loadedModules().forEach(visit);
  // Node 20 has no public hook for `require`.
  const prototype = /** @type {any} */ (Module.prototype);
  const { load } = prototype;
  prototype.load = function (/** @type {unknown[]} */ ...args) {
    const result = load.apply(this, args);
    visit(this);
    return result;
  };
}

/** @param {NodeJS.Module} module */
function serve({ filename, exports }) {
  if (CHOOSES_BACKEND.test(filename)) exports.setDefaultBackendFactory?.(shared.current?.factory);
}

/** Whether a loaded copy of BullMQ has this factory as its default. @param {Factory} factory */
const isDefault = (factory) => loadedModules().some((it) => CHOOSES_BACKEND.test(it.filename) && it.exports.getDefaultBackendFactory?.() === factory);

const refusesRedis = () => shared.current?.refusesRedis ?? false;

/** A default does not reach earlier queues, or other copies of BullMQ. Warns when the first of them uses Redis. @param {Factory} factory */
function watchRedis(factory) {
  if (shared.watchesRedis || !isDefault(factory)) return;
  shared.watchesRedis = true;
  let hasWarned = false;
  forEachModule(({ filename, exports }) => {
    const prototype = CONNECTS_TO_REDIS.test(filename) && exports.RedisConnection?.prototype;
    const client = prototype && Object.getOwnPropertyDescriptor(prototype, 'client')?.get;
    if (!client) return;
    const message = `A queue uses Redis (${filename}). If it was made before setDefaultBackendFactory, or by another copy of BullMQ, preload steadfast-bullmq/register. If it is on purpose, set STEADFAST_JOBS_ALLOW_REDIS=1.`;
    Object.defineProperty(prototype, 'client', {
      get() {
        if (!hasWarned && !allowsRedis()) process.emitWarning(message);
        hasWarned = true;
        return client.call(this);
      },
    });
  });
}

/** The backends that have not seen their workers. @type {WeakSet<object>} */
const seeking = new WeakSet();
/** The prototypes of `Worker` that look into `seeking`. @type {WeakSet<object>} */
const hooked = new WeakSet();

/** Gives a backend its worker when that begins to run. @param {{ serve(worker: unknown): void }} backend */
function seekWorker(backend) {
  seeking.add(backend);
  for (const { filename, exports } of loadedModules()) {
    const prototype = HAS_WORKER.test(filename) && exports.Worker?.prototype;
    if (!prototype?.createBackend || hooked.has(prototype)) continue;
    hooked.add(prototype);
    const { run } = prototype;
    prototype.run = function (/** @type {unknown[]} */ ...args) {
      if (seeking.delete(this.backend)) this.backend.serve(this);
      return run.apply(this, args);
    };
  }
}

module.exports = { isDefault, preload, refusesRedis, seekWorker, watchRedis };
