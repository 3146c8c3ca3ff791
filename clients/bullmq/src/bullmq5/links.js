'use strict';
// The way from an object of BullMQ 5 to its backend.
const { adapts, override } = require('../adapter');

/** @typedef {Record<string, any>} Library The classes that BullMQ exports. */
/** @typedef {Record<string, any>} Fields */
/**
 * @typedef {object} Link What takes the place of a connection to Redis.
 * @property {any} backend
 * @property {any} client The stand-in.
 * @property {(force?: boolean) => unknown} close
 * @property {() => unknown} disconnect
 */

/** By the promise of the client, which is all that a queue hands to its scripts and to the jobs of a flow. @type {WeakMap<object, Link>} */
const links = new WeakMap();
/** @type {WeakMap<object, any>} */
const backends = new WeakMap();

/** @param {any} queue A queue or worker, or one of the plain objects that BullMQ makes in their place. */
function backendOf(queue) {
  if (!backends.has(queue)) backends.set(queue, findBackend(queue));
  return backends.get(queue);
}

/** @param {any} queue */
function findBackend(queue) {
  const backend = links.get(queue.client)?.backend;
  if (!backend) throw new Error('This queue has connected to Redis before steadfast-bullmq was registered. Preload steadfast-bullmq/register.');
  if (!queue.toKey || queue.toKey('') === backend.toKey('')) return backend;
  const qualified = queue.toKey('').slice(0, -1);
  const colon = qualified.lastIndexOf(':');
  return backend.forQueue(qualified.slice(colon + 1), qualified.slice(0, colon));
}

/**
 * Replaces methods with functions that get the backend before the arguments.
 * @param {any} prototype
 * @param {(self: any) => any} queueOf
 * @param {Record<string, (backend: any, ...args: any[]) => any> & ThisType<any>} methods
 */
function delegateAtOnce(prototype, queueOf, methods) {
  for (const [name, method] of Object.entries(methods)) {
    override(prototype, () => ({
      [name](/** @type {unknown[]} */ ...args) {
        return method.call(this, backendOf(queueOf(this)), ...args);
      },
    }));
  }
}

/**
 * As `delegateAtOnce`, but the methods first wait for the client, as BullMQ's do. Otherwise they would overtake an earlier `add`.
 * @type {typeof delegateAtOnce}
 */
function delegate(prototype, queueOf, methods) {
  for (const [name, method] of Object.entries(methods)) {
    delegateAtOnce(prototype, queueOf, {
      async [name](/** @type {[any, ...unknown[]]} */ ...args) {
        await queueOf(this).client;
        return method.apply(this, args);
      },
    });
  }
}

/** @param {any} self */
const itself = (self) => self;
/** @param {any} self A job, or the scripts. */
const itsQueue = (self) => self.queue;

/**
 * Calls `listen` when an object first sets a field. That is how the adapter takes part in constructors.
 * @param {object} prototype
 * @param {string} field
 * @param {(owner: any, value: any) => void} listen
 */
function whenSet(prototype, field, listen) {
  Object.defineProperty(prototype, field, {
    configurable: true,
    set(value) {
      Object.defineProperty(this, field, { value, writable: true, enumerable: true, configurable: true });
      if (value && adapts()) listen(this, value);
    },
  });
}

module.exports = { backendOf, delegate, delegateAtOnce, itself, itsQueue, links, whenSet };
