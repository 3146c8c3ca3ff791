'use strict';
// Hands the settings of a worker down to its sandboxed processors, so that their own queues use the same server.
const { existsSync } = require('node:fs');
const { join } = require('node:path');
const { deserialize, serialize } = require('node:v8');
const threads = require('node:worker_threads');

/** @typedef {{ options: import('./index').SteadfastOptions, refusesRedis: boolean }} Inheritance */

const NAME = 'STEADFAST_JOBS_SANDBOX';
/** A bundle in the format of ES modules has no `__dirname`. */
const REGISTER = typeof __dirname === 'string' ? join(__dirname, 'register.js') : '';

/**
 * A child cannot have the debugger's port of its parent. BullMQ and Bull give a port to each flag that begins with `--inspect`, so
 * this drops the one that takes none. `node --test` passes it to every test.
 */
const ownFlags = () =>
  process.execArgv.filter((flag) => !flag.startsWith('--inspect-publish-uid=')).map((flag) => flag.replace(/^(--inspect[\w-]*)(=.*)?$/, '$1=0'));

/**
 * Changes the options of a Worker that BullMQ is about to read. It reads the getters whenever it starts a sandbox.
 * @param {import('bullmq').WorkerOptions} options
 * @param {() => Inheritance} inheritance
 */
function handDown(options, inheritance) {
  // A bundler has left no such file. Then the alias, or the processor itself, loads this package.
  const preload = existsSync(REGISTER) ? ['--require', REGISTER] : [];
  const packed = () => serialize(inheritance()).toString('base64');
  const field = options.useWorkerThreads ? 'workerThreadsOptions' : 'workerForkOptions';
  const own = options[field] ?? {};
  const execArgv = () => [...preload, ...(own.execArgv ?? ownFlags())];
  const ofThread = {
    ...own,
    get execArgv() {
      threads.setEnvironmentData(NAME, packed());
      return execArgv();
    },
  };
  const ofProcess = {
    ...own,
    get execArgv() {
      return execArgv();
    },
    get env() {
      return { .../** @type {object} */ (own.env ?? process.env), [NAME]: packed() };
    },
  };
  // Not enumerable, so that the key stays out of logs.
  Object.defineProperty(options, field, { value: options.useWorkerThreads ? ofThread : ofProcess, enumerable: false, writable: true, configurable: true });
}

/** How many sandboxes are starting with the variable in this process's environment. */
let starting = 0;

/**
 * Starts a sandbox for a library that gives it the flags and the environment of this process. It must read the flags at once.
 * @param {{ execArgv: string[], env?: NodeJS.ProcessEnv }} wanted
 * @param {() => Promise<unknown>} start
 */
function startWith({ execArgv, env }, start) {
  const flags = process.execArgv;
  process.execArgv = execArgv;
  if (env?.[NAME]) process.env[NAME] = env[NAME];
  starting++;
  const started = start();
  process.execArgv = flags;
  return started.finally(() => {
    if (--starting === 0 && inherited === undefined) delete process.env[NAME];
  });
}

/**
 * Makes a `ChildPool` of BullMQ 5 use what `handDown` has put into these options. Early versions know no such options.
 * @param {any} pool
 * @param {any} options
 */
function equipPool(pool, options) {
  const field = options.useWorkerThreads ? 'workerThreadsOptions' : 'workerForkOptions';
  if (!options[field]?.execArgv) return;
  if (field in pool.opts) {
    pool.opts[field] = options[field];
    return;
  }
  const retain = pool.retain.bind(pool);
  pool.retain = (/** @type {string} */ file, /** @type {unknown[]} */ ...rest) => {
    const start = () => retain(file, ...rest);
    return pool.getFree(file).length > 0 ? start() : startWith(options[field], start);
  };
}

const handed = threads.getEnvironmentData(NAME) ?? process.env[NAME];
/** What the worker has handed down, if this is a sandbox, or something that a sandbox has started. @type {Inheritance | undefined} */
const inherited = typeof handed === 'string' ? deserialize(Buffer.from(handed, 'base64')) : undefined;

module.exports = { equipPool, handDown, inherited };
