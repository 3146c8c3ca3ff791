'use strict';
// What `queue.client` is in BullMQ 5 and Bull. It answers health checks and simple reads, and refuses other commands.
const { EventEmitter } = require('node:events');
const { unreachable } = require('../errors');
const { isClient, redisOptionsOf } = require('../patience');
const { findQueueKey } = require('./keys');
const { answerOf } = require('./reads');
const { refusal } = require('./refusal');

/** Programs and libraries probe objects for these. They are no commands. */
const PROBED = /^(then|toJSON|inspect|asymmetricMatch|nodeType|tagName|length|stream|nodes|is[A-Z].*|on[A-Z].*|before[A-Z].*|[_$@].*)$/;
/** These return no promise, so they must throw. */
const SYNCHRONOUS = /^(multi|pipeline|duplicate|defineCommand|\w*scanStream)$/;

class StandIn extends EventEmitter {
  #backend;

  /** @param {any} backend */
  constructor(backend) {
    super();
    this.#backend = backend;
    this.options = redisOptionsOf(backend.options.connection);
    backend.on('ready', () => this.emit('ready'));
    backend.on('close', () => this.emit('end'));
  }

  get status() {
    if (this.#backend.closing) return 'end';
    return this.#backend.connection.isOpen ? 'ready' : 'connecting';
  }

  ping = async () => {
    const { serverFault } = await this.#backend.call('describe', { checksServer: true }, this.#backend.name ? this.#backend.queue : 'ping');
    if (serverFault) throw unreachable(`Steadfast accepts no work: ${serverFault}`);
    return 'PONG';
  };

  /** Dashboards ask for it. It has none of Redis's figures. */
  info = async () => '# Server\r\nserver_name:steadfast\r\n';
  connect = () => this.#backend.waitUntilReady();
  disconnect = () => void this.#backend.close(true);
  quit = () => this.#backend.close().then(() => 'OK');
}

/** @param {string} command */
const guarded =
  (command) =>
  (/** @type {unknown[]} */ ...given) => {
    const callback = given.findLast((it) => typeof it === 'function');
    const args = given.filter((it) => it !== callback).flat();
    const target = findQueueKey(command, args);
    if (SYNCHRONOUS.test(command)) throw refusal(command, target);
    const outcome = (target && answerOf(command, args)) ?? Promise.reject(refusal(command, target));
    return typeof callback === 'function' ? void outcome.then((result) => callback(null, result), (error) => callback(error)) : outcome;
  };

/**
 * If the program has given the queue a client of its own, commands for other keys still go there.
 * @param {any} backend
 * @returns {any}
 */
function standIn(backend) {
  const own = isClient(backend.options.connection) ? backend.options.connection : undefined;
  return new Proxy(new StandIn(backend), {
    get(target, name) {
      if (typeof name === 'symbol' || name in target || PROBED.test(name)) return Reflect.get(target, name);
      if (typeof own?.[name] !== 'function') return guarded(name);
      return (/** @type {unknown[]} */ ...args) => (findQueueKey(name, args.flat()) ? guarded(name)(...args) : own[name](...args));
    },
  });
}

module.exports = { standIn };
