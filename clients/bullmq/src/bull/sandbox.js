'use strict';
// Gives Bull's sandboxed processors the settings of their worker, so that their own queues use the same server.
const { servePool } = require('../steps/sandbox');

/** @type {WeakSet<object>} Queues can share a pool. */
const served = new WeakSet();
/** @type {Set<string>} The variables that this process only has while sandboxes start. */
const lent = new Set();
let starting = 0;

/** @param {NodeJS.ProcessEnv} env */
function lend(env) {
  starting++;
  for (const name of Object.keys(env).filter((it) => !(it in process.env))) {
    lent.add(name);
    process.env[name] = env[name];
  }
}

function takeBack() {
  if (--starting > 0) return;
  for (const name of lent) delete process.env[name];
  lent.clear();
}

/**
 * Bull has no options for its children. It reads the flags of this process at once, and its environment a little later.
 * @param {any} pool
 * @param {{ execArgv: string[], env: NodeJS.ProcessEnv } | undefined} forkOptions As BullMQ would get them.
 */
function serveSandboxes(pool, forkOptions) {
  if (!pool || served.has(pool)) return;
  served.add(pool);
  servePool(pool, (job) => job);
  if (!forkOptions) return;
  const retain = pool.retain.bind(pool);
  pool.retain = (/** @type {string} */ file) => {
    if (pool.getFree(file).length > 0) return retain(file);
    const { execArgv } = process;
    lend(forkOptions.env);
    process.execArgv = forkOptions.execArgv;
    try {
      return retain(file).finally(takeBack);
    } finally {
      process.execArgv = execArgv;
    }
  };
}

module.exports = { serveSandboxes };
