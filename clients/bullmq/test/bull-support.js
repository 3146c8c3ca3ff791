'use strict';
// Bull on Steadfast, in this process and in programs of their own.
const { randomUUID } = require('node:crypto');
const { once } = require('node:events');
const { spawnGuarded } = require('../../../tests/shared/node');
const { register } = require('..');
const { url } = require('./support');

/** Loads a copy of Bull and its client that `register` does not find, so that it stays on Redis. */
function loadApart() {
  const Bull = require('bull');
  for (const file of Object.keys(require.cache)) if (/node_modules[\\/](bull|ioredis)[\\/]/.test(file)) delete require.cache[file];
  return Bull;
}

const BullOnRedis = loadApart();
register({ url });
const Bull = require('bull');

/** Returns a function that opens the same new queue with each call. The test closes them. */
function opener(t, name = `bull-${randomUUID()}`) {
  return (...args) => {
    const queue = new Bull(name, ...args);
    t.after(() => queue.close(true));
    return queue;
  };
}

/** Starts a program, by default with the module. `said()` is its output so far. */
function startProgram(t, source, { type = 'commonjs', env, flags = ['--import', require.resolve('../src/register')] } = {}) {
  const args = [...flags, '--input-type', type, '--eval', source];
  const child = spawnGuarded(process.execPath, args, { cwd: __dirname, env: { ...process.env, STEADFAST_JOBS_URL: url, ...env } });
  let said = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (said += text));
  t.after(() => child.kill('SIGKILL'));
  return { child, said: () => said, ended: once(child, 'close').then(([code]) => ({ code, said })) };
}

/** A pattern whose time does not come during a test. */
const RARELY = `0 0 1 ${((new Date().getMonth() + 6) % 12) + 1} *`;

module.exports = { Bull, BullOnRedis, RARELY, opener, startProgram };
