'use strict';
const { Backend } = require('./backend');
const { inBatches } = require('./batches');
const { Connection } = require('./connection');
const { Databases } = require('./databases');
const { destination } = require('./destination');
const { adaptBundled } = require('./libraries');
const { isDefault, preload, refusesRedis, watchRedis } = require('./preload');
const { silenceWhileUnused } = require('./redis/guard');
const { noteQueue } = require('./redis/keys');
const { handDown, inherited } = require('./sandbox');
const { step } = require('./steps/step');

/** `isForAll` says whether the factory that this returns is BullMQ's default. Only then do sandboxes get the same. */
function factoryOf(settings, isForAll) {
  const { apiKey = process.env.STEADFAST_API_KEY, tls, timeoutMs } = settings;
  const { url, namespace } = destination(settings);
  const connection = new Connection({ url, namespace, apiKey, tls, timeoutMs, isSandbox: inherited !== undefined });
  const databases = new Databases();
  const inheritance = () => ({ options: { url, namespace, timeoutMs, ...connection.plainCredentials() }, refusesRedis: refusesRedis() });
  // A wrapper may drop the third argument. A worker's options say the same.
  function factory(name, options, role = { withBlockingConnection: Boolean(name) && options.blockingConnection }) {
    const { withBlockingConnection = false, blocking = false } = role;
    const backend = new Backend(connection, name, options);
    silenceWhileUnused(options.connection);
    if (name) noteQueue(backend.prefix, name);
    if (name) databases.note(backend.qualifiedName, options.connection);
    if (withBlockingConnection && isForAll(factory)) handDown(options, inheritance);
    if (withBlockingConnection) backend.serve(this);
    backend.open({ isWorker: withBlockingConnection, readsEvents: blocking });
    return backend;
  }
  return factory;
}

/** See index.d.ts. */
function steadfast(options = {}) {
  const factory = factoryOf(options, isDefault);
  // By then the program has made it the default, if it wants to.
  void Promise.resolve(factory).then(watchRedis);
  return factory;
}

/** See index.d.ts. */
function register(options) {
  let factory;
  // Only the first queue reads the environment, because the program may still load its `.env`.
  function lazy(...args) {
    return (factory ??= factoryOf(options ?? inherited?.options ?? {}, () => true)).apply(this, args);
  }
  preload(lazy, options !== undefined || (inherited?.refusesRedis ?? true));
  if (options && 'bundled' in options) adaptBundled(options.bundled);
}

module.exports = { inBatches, register, steadfast, step };
