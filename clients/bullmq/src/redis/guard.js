'use strict';
// Keeps calls for the keys of queues away from the program's own clients of Redis, which would answer as if the queue were empty.
const { adapts, claim } = require('../adapter');
const { findQueueKey } = require('./keys');
const { answerOf } = require('./reads');
const { refusal } = require('./refusal');

const IOREDIS = /[\\/]io(?:redis|valkey)[^\\/]*[\\/]built[\\/](?:Redis|redis[\\/]index|cluster[\\/]index|(pipeline))\.js$/i;
const NODE_REDIS = /[\\/]@redis[\\/]client[\\/]dist[\\/]lib[\\/]client[\\/](?:commands-queue|index)\.js$/;

/** @typedef {{ name: string, args: unknown[], promise: Promise<unknown>, resolve(result: unknown): void, reject(error: Error): void }} Command */

/** @param {{ name: string, args: unknown[] }} command */
function refusalOf({ name, args }) {
  const target = findQueueKey(name, args);
  return target && adapts() ? refusal(name, target) : undefined;
}

/**
 * The answer of the server, or a refusal. `undefined` for a command that goes to Redis.
 * @param {{ name: string, args: unknown[] }} command
 */
function outcomeOf({ name, args }) {
  const target = findQueueKey(name, args);
  return target && adapts() ? (answerOf(name, args) ?? Promise.reject(refusal(name, target))) : undefined;
}

/** @param {any} prototype */
function guardCommands(prototype) {
  const { sendCommand } = prototype;
  prototype.sendCommand = function (/** @type {Command} */ command, /** @type {unknown[]} */ ...rest) {
    const outcome = outcomeOf(command);
    if (!outcome) return sendCommand.call(this, command, ...rest);
    outcome.then((result) => command.resolve(result), (error) => command.reject(error));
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

/** @param {any} prototype That of the client, or of its queue of commands. */
function guardNodeRedis(prototype) {
  // All but the first take a whole pipeline or transaction.
  for (const method of ['addCommand', '_executeMulti', '_executePipeline', 'multiExecutor']) {
    const original = prototype[method];
    if (!original) continue;
    prototype[method] = function (/** @type {any[]} */ input, /** @type {unknown[]} */ ...rest) {
      const commandOf = (/** @type {unknown[]} */ [name, ...args]) => ({ name: String(name), args });
      if (method === 'addCommand') return outcomeOf(commandOf(input)) ?? original.call(this, input, ...rest);
      const error = input.map(({ args }) => refusalOf(commandOf(args))).find(Boolean);
      return error ? Promise.reject(error) : original.call(this, input, ...rest);
    };
  }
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

/** Whether the program waits for a command, or for the event `ready`. The client itself has one such listener. @param {any} client */
const isAwaited = (client) => client.offlineQueue.length > 0 || client.rawListeners('ready').filter((/** @type {object} */ it) => 'listener' in it).length > 1;

/**
 * A program may make a client of ioredis only to give it to its queues. That Redis is missing is no error until the program uses it.
 * @param {any} client
 */
function silenceWhileUnused(client) {
  if (typeof client?.silentEmit !== 'function' || client.status === 'ready' || !claim(client)) return;
  const { silentEmit } = client;
  client.once('connect', () => (client.silentEmit = silentEmit));
  client.silentEmit = (/** @type {string} */ event, /** @type {unknown[]} */ ...args) =>
    event === 'error' && !isAwaited(client) ? false : silentEmit.call(client, event, ...args);
}

module.exports = { guardRedis, silenceWhileUnused };
