'use strict';
// Makes the program's own clients of Redis refuse calls for the keys of queues. Redis would answer them as if the queue were empty.
const { adapts, claim } = require('../adapter');
const { findQueueKey } = require('./keys');
const { refusal } = require('./refusal');

const IOREDIS = /[\\/]io(?:redis|valkey)[^\\/]*[\\/]built[\\/](?:Redis|redis[\\/]index|cluster[\\/]index|(pipeline))\.js$/i;
const NODE_REDIS = /[\\/]@redis[\\/]client[\\/]dist[\\/]lib[\\/]client[\\/]commands-queue\.js$/;
/** Any argument of these may be a key or a pattern. The others have theirs first, and a value may look like a key. */
const MANY_KEYS = /^(del|unlink|exists|mget|watch|scan|eval\w*|fcall\w*|xread\w*|xinfo|xgroup|memory|object|rename\w*|copy|\w*move|\w*pop\w*|p?subscribe|[sz](union|inter|diff)\w*)$/i;

/** @typedef {{ name: string, args: unknown[], promise: Promise<unknown>, reject(error: Error): void }} Command */

/** @param {{ name: string, args: unknown[] }} command */
function refusalOf({ name, args }) {
  const target = findQueueKey(MANY_KEYS.test(name) ? args : args.slice(0, 1));
  return target && adapts() ? refusal(name, target) : undefined;
}

/** @param {any} prototype */
function guardCommands(prototype) {
  const { sendCommand } = prototype;
  prototype.sendCommand = function (/** @type {Command} */ command, /** @type {unknown[]} */ ...rest) {
    const error = refusalOf(command);
    if (!error) return sendCommand.call(this, command, ...rest);
    command.reject(error);
    return command.promise;
  };
}

/** The whole pipeline fails, because programs seldom look at the errors of its single commands. @param {any} prototype */
function guardPipelines(prototype) {
  const { exec } = prototype;
  prototype.exec = function (/** @type {[callback?: (error: Error) => void]} */ ...args) {
    // In a transaction, the first call only adds the command EXEC.
    const error = !this._transactions && this._queue.map(refusalOf).find(Boolean);
    if (!error) return exec.apply(this, args);
    const rejected = Promise.reject(error);
    const [callback] = args;
    if (callback) rejected.catch(callback);
    return rejected;
  };
}

/** @param {any} prototype */
function guardNodeRedis(prototype) {
  const { addCommand } = prototype;
  prototype.addCommand = function (/** @type {unknown[]} */ words, /** @type {unknown} */ options) {
    const error = refusalOf({ name: String(words[0]), args: words.slice(1) });
    return error ? Promise.reject(error) : addCommand.call(this, words, options);
  };
}

/** @param {NodeJS.Module} module It has just been loaded. */
function guardRedis({ filename, exports }) {
  const ofIoredis = IOREDIS.exec(filename);
  if (!ofIoredis && !NODE_REDIS.test(filename)) return;
  const prototype = exports.default?.prototype;
  if (!prototype || !claim(prototype)) return;
  if (!ofIoredis) guardNodeRedis(prototype);
  else if (ofIoredis[1]) guardPipelines(prototype);
  else guardCommands(prototype);
}

/**
 * A program may make a client of ioredis only to give it to its queues. That Redis is missing is no error until the program uses it.
 * @param {any} client
 */
function silenceWhileUnused(client) {
  if (typeof client?.silentEmit !== 'function' || client.status === 'ready' || !claim(client)) return;
  const { silentEmit } = client;
  client.once('connect', () => (client.silentEmit = silentEmit));
  client.silentEmit = (/** @type {string} */ event, /** @type {unknown[]} */ ...args) =>
    event === 'error' && client.offlineQueue.length === 0 ? false : silentEmit.call(client, event, ...args);
}

module.exports = { guardRedis, silenceWhileUnused };
