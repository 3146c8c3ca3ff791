'use strict';
// The connection to Redis. Its errors say what to check, and never show the password.

const CONNECT_MS = 10_000;
/** A script that marks a large flow takes a while. */
const COMMAND_MS = 60_000;

/** @param {string} url */
function checkUrl(url) {
  if (!url.includes('://')) return;
  const isValid = URL.canParse(url) && /^rediss?:$/.test(new URL(url).protocol) && /^(\/\d*)?$/.test(new URL(url).pathname);
  // ioredis would take a database that is no number as 0.
  if (!isValid) throw new Error('--redis must look like redis://[USER:PASSWORD@]HOST:6379[/DB], or rediss:// for TLS; percent-encode the password');
}

function load() {
  try {
    return require('ioredis').Redis;
  } catch (error) {
    throw new Error('the command needs the package ioredis: npm install ioredis', { cause: error });
  }
}

/** @param {string} url It may also be `HOST:PORT`, or the path of a socket. */
async function connect(url) {
  checkUrl(url);
  const Redis = load();
  const redis = new Redis(url, { lazyConnect: true, retryStrategy: () => null, commandTimeout: COMMAND_MS, connectionName: 'steadfast-copy' });
  const { path, host, port } = redis.options;
  try {
    await new Promise((resolve, reject) => {
      setTimeout(() => reject(new Error('it does not answer')), CONNECT_MS).unref();
      redis.on('error', reject).connect().then(resolve, reject);
    });
    return redis;
  } catch (error) {
    redis.disconnect();
    const { message, code } = /** @type {NodeJS.ErrnoException} */ (error);
    const why = message.startsWith('Protocol error') ? 'another program answers there' : message || code;
    throw new Error(`cannot use Redis at ${path ?? `${host}:${port}`}: ${why}`, { cause: error });
  }
}

module.exports = { connect };
