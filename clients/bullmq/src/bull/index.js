'use strict';
// Runs Bull 4 on Steadfast (docs/migrate/bull-differences.md). Bull's classes and its worker loop stay; what touches Redis is replaced.
const { adapts, claim } = require('../adapter');
const { adaptAttempts } = require('./attempts');
const { adaptChanges } = require('./changes');
const { adaptGetters } = require('./getters');
const { adaptProcessing } = require('./processing');
const { adaptRemoval } = require('./removal');
const { adaptRepeatables } = require('./repeatables');
const { openSession } = require('./session');

/** @typedef {{ Queue: any, Job: any, scripts: any, backoffs: any }} Bull The exports of its modules. */

const CLIENTS = ['client', 'eclient', 'bclient'];

/**
 * Runs Bull's constructor, which then does not connect.
 * @param {any} Queue
 * @param {any} queue
 * @param {any[]} args
 */
function construct(Queue, queue, [name, ...rest]) {
  const url = typeof rest[0] === 'string' ? rest.shift() : undefined;
  const given = rest[0] || {};
  // Without a URL, Bull refuses options that are no object.
  const options = url !== undefined || typeof given === 'object' ? { ...given, skipVersionCheck: true } : given;
  // Bull defines getters that connect. They can only be replaced if they were configurable before.
  for (const client of CLIENTS) Object.defineProperty(queue, client, { configurable: true });
  Queue.call(queue, name, url ?? options, options);
  const redis = typeof given.redis === 'string' ? { url: given.redis } : { url, ...given.redis };
  const { client, bclient } = openSession(queue, redis);
  Object.defineProperties(queue, { client: { value: client }, eclient: { value: client }, bclient: { value: bclient } });
  queue.clients.push(client);
}

/**
 * @param {any} Original The export of lib/queue.js.
 * @param {(path: string) => any} load A `require` relative to that file.
 * @returns {any} The constructor that programs must use.
 */
function adapt(Original, load) {
  // Both the flag and the alias may reach the same copy.
  if (!claim(Original.prototype)) return Original.prototype.constructor;
  const bull = { Queue: Original, Job: load('./job'), scripts: load('./scripts'), backoffs: load('./backoffs') };
  for (const adaptPart of [adaptAttempts, adaptChanges, adaptGetters, adaptProcessing, adaptRemoval, adaptRepeatables]) adaptPart(bull);

  /**
   * @this {any}
   * @param {any[]} args
   */
  function Queue(...args) {
    const queue = this instanceof Original ? this : Object.create(Original.prototype);
    if (adapts()) construct(Original, queue, args);
    else Original.apply(queue, args);
    return queue;
  }
  Original.prototype.constructor = Queue;
  return Object.assign(Queue, Original, { prototype: Original.prototype });
}

module.exports = { adapt };
