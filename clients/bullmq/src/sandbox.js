'use strict';
// Hands the settings of a worker down to its sandboxed processors, so that their own queues use the same server.
const { existsSync } = require('node:fs');
const { join } = require('node:path');
const { deserialize, serialize } = require('node:v8');
const threads = require('node:worker_threads');

/** @typedef {{ options: import('./index').SteadfastOptions, refusesRedis: boolean }} Inheritance */

const NAME = 'STEADFAST_JOBS_SANDBOX';
const REGISTER = join(__dirname, 'register.js');

/** A child cannot have the debugger's port of its parent. */
const ownFlags = () => process.execArgv.map((flag) => flag.replace(/^(--inspect[\w-]*)(=.*)?$/, '$1=0'));

/**
 * Changes the options of a Worker that BullMQ is about to read. It reads the getters whenever it starts a sandbox.
 * @param {import('bullmq').WorkerOptions} options
 * @param {() => Inheritance} inheritance
 */
function handDown(options, inheritance) {
  // A bundler has left no such file.
  if (!existsSync(REGISTER)) return;
  const packed = () => serialize(inheritance()).toString('base64');
  const field = options.useWorkerThreads ? 'workerThreadsOptions' : 'workerForkOptions';
  const own = options[field] ?? {};
  const execArgv = () => ['--require', REGISTER, ...(own.execArgv ?? ownFlags())];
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

const handed = threads.getEnvironmentData(NAME) ?? process.env[NAME];
/** What the worker has handed down, if this is a sandbox, or something that a sandbox has started. @type {Inheritance | undefined} */
const inherited = typeof handed === 'string' ? deserialize(Buffer.from(handed, 'base64')) : undefined;

module.exports = { handDown, inherited };
