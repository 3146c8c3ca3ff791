'use strict';
// Notices a copy of BullMQ or Bull that this package has not reached, such as one in a bundle or in Jest. No tool replaces Node's
// sockets, so it looks at what is written to them.
const { Socket } = require('node:net');
const { adapts, shared } = require('../adapter');
const { hasQueueOnRedis } = require('./keys');

const CODE = 'ERR_STEADFAST_NOT_REACHED';
const IS_WATCHED = Symbol.for('steadfast-bullmq.wire');
const [STAR, DOLLAR] = Buffer.from('*$');
/** Each script by which the libraries add or take a job has the key `meta` or `meta-paused` of its queue, and at least three of these. */
const PARTS = ['id', 'wait', 'paused', 'active', 'delayed', 'completed', 'events', 'marker', 'stalled'];

/** @typedef {{ args: Buffer[], start: number, end: number }} Command */

/**
 * The commands in some bytes of Redis's protocol. It stops at anything else.
 * @param {Buffer} bytes
 * @returns {Generator<Command>}
 */
function* commandsIn(bytes) {
  let at = 0;
  const lengthAfter = (/** @type {number} */ mark) => {
    const [start, end] = [at, bytes.indexOf('\r\n', at)];
    at = end + 2;
    return bytes[start] === mark && end > start ? Number(bytes.toString('latin1', start + 1, end)) : NaN;
  };
  while (at < bytes.length) {
    const [start, count, args] = [at, lengthAfter(STAR), /** @type {Buffer[]} */ ([])];
    if (!(count > 0)) return;
    while (args.length < count) {
      const length = lengthAfter(DOLLAR);
      if (!(length >= 0 && at + length + 2 <= bytes.length)) return;
      args.push(bytes.subarray(at, at + length));
      at += length + 2;
    }
    yield { args, start, end: at };
  }
}

/** The queue, as `prefix:name`, if a command is such a script. @param {Command} command */
function queueOf({ args: [name, , count, ...rest] }) {
  if (!/^eval(sha)?$/i.test(String(name))) return undefined;
  const keys = rest.slice(0, Number(String(count))).map(String);
  const queues = keys.flatMap((key) => /^(.+):meta(?:-paused)?$/s.exec(key)?.[1] ?? []);
  return queues.find((queue) => PARTS.filter((part) => keys.includes(`${queue}:${part}`)).length >= 3);
}

/** A command to which Redis answers with this error. So the client still gets one answer for each command. @param {string} message */
function failingCommand(message) {
  const args = ['eval', 'return redis.error_reply(ARGV[1])', '0', `ERR ${message}`];
  return Buffer.from(`*${args.length}\r\n${args.map((it) => `$${Buffer.byteLength(it)}\r\n${it}\r\n`).join('')}`);
}

/** Says it once, and returns the text. The error is uncaught, because programs swallow those of `add` and of workers. @param {string} queue */
function report(queue) {
  const message = `The queue ${queue} is not on Steadfast: a bundler, a test runner or Bun has loaded its library, where the flag does not reach. Run "npx steadfast-bullmq-alias" in the app's folder, or set STEADFAST_JOBS_ALLOW_REDIS=1 to leave its jobs in Redis.`;
  if (shared.hasReportedUnreached) return message;
  shared.hasReportedUnreached = true;
  if (!shared.stopsUnreached) process.emitWarning(message, { code: CODE });
  else process.nextTick(() => { throw Object.assign(new Error(message), { code: CODE }); });
  return message;
}

/** What a socket writes in place of this chunk. @param {unknown} chunk */
function checked(chunk) {
  const isCandidate = typeof chunk === 'string' ? chunk[0] === '*' && chunk.includes(':meta') : Buffer.isBuffer(chunk) && chunk[0] === STAR && chunk.includes(':meta');
  if (!isCandidate || hasQueueOnRedis()) return chunk;
  const bytes = Buffer.from(/** @type {string} */ (chunk));
  const commands = [...commandsIn(bytes)];
  const queue = commands.map(queueOf).find(Boolean);
  if (!queue || !adapts()) return chunk;
  const failing = failingCommand(report(queue));
  if (!shared.stopsUnreached) return chunk;
  const parts = commands.map((command) => (queueOf(command) ? failing : bytes.subarray(command.start, command.end)));
  return Buffer.concat([...parts, bytes.subarray(commands.at(-1)?.end)]);
}

function watchSockets() {
  const prototype = /** @type {any} */ (Socket.prototype);
  // Jest gives each test file its own globals, but the same sockets.
  if (prototype[IS_WATCHED]) return;
  prototype[IS_WATCHED] = true;
  const { write } = prototype;
  prototype.write = function (/** @type {unknown} */ chunk, /** @type {unknown[]} */ ...rest) {
    return write.call(this, checked(chunk), ...rest);
  };
}

module.exports = { watchSockets };
