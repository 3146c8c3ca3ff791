'use strict';
// What all parts of a backend share: its names, its calls, and its life.
const { randomUUID } = require('node:crypto');
const { EventEmitter } = require('node:events');
const { hostname } = require('node:os');
const clock = require('./clock');
const { PREFIX, queueOf, text } = require('./convert');
const { closed } = require('./errors');
const { Patience, endless, isClient, redisOptionsOf } = require('./patience');

/** Programs build Redis calls from `queue.keys`. With the real names, redis/guard.js recognises and refuses those. */
const KEYS = ['', ...'active wait waiting-children paused id delayed prioritized stalled-check completed failed stalled repeat limiter meta events pc marker de'.split(' ')];
/** The server counts a client for 30 seconds. */
const ATTEND_EVERY_MS = 10_000;
/** A worker that closes or pauses waits for these, although no job of it runs. */
const IDLE_CALLS = ['take', 'endWait'];

/** The server only keeps a client's id and name, so the id also says where the client runs, and since when. */
const newClientId = () => `${randomUUID()}@${hostname()}:${process.pid}@${clock.realNow()}`;

/** A line of Redis's `CLIENT LIST`. */
function clientLine(clientId, name) {
  const [, id = clientId, address = 'unknown', since] = /^(.+)@(.+)@(\d+)$/.exec(clientId) ?? [];
  const fields = { id, addr: address, name, age: Math.max(0, Math.floor((clock.realNow() - since) / 1000)) || 0 };
  return Object.entries(fields).map(([field, value]) => `${field}=${String(value).replace(/\s/g, '_')}`).join(' ');
}

class Base extends EventEmitter {
  closing;
  #calls = 0;
  #onIdle;
  /** Ends a call that waits for a job or an event. */
  #interrupts = new Set();
  #client;
  #attendance;
  /** The first `attend`. Its outcome says where the stream of events has ended then. */
  attended;
  isWorker = false;
  /** The backend that BullMQ opens and closes. It is another one for those of `forQueue`. */
  #owner = this;
  #hasBeenReady = false;
  #refusesCalls = false;

  constructor(connection, name, options) {
    super();
    this.connection = connection;
    this.name = name;
    this.options = options;
    this.prefix = options.prefix ?? PREFIX;
    this.qualifiedName = `${this.prefix}:${name}`;
    this.queue = queueOf(this.qualifiedName);
    this.keys = Object.fromEntries(KEYS.map((key) => [key, this.toKey(key)]));
    this.patience = connection.patience;
  }

  /** Only a backend that BullMQ closes again may call this. */
  open({ isWorker, readsEvents }) {
    this.isWorker = isWorker;
    this.patience = isWorker || readsEvents ? endless() : new Patience(redisOptionsOf(this.options.connection), this.connection.timeoutMs);
    this.#hasBeenReady = this.connection.isOpen;
    this.once('ready', () => (this.#hasBeenReady = true));
    this.connection.join(this);
    if (isWorker) this.#attend(true);
  }

  forQueue(name, prefix = this.prefix) {
    const backend = new this.constructor(this.connection, name, { ...this.options, prefix });
    [backend.#owner, backend.patience] = [this.#owner, this.patience];
    return backend;
  }

  toKey(type) {
    return `${this.qualifiedName}:${type}`;
  }

  parseNodeKey(key) {
    const parts = key.split(':');
    // A prefix may have any number of colons, and an id none or two. If both readings fit, this backend's prefix decides.
    const hasLongId = parts.length > 4 && parts.slice(0, -4).join(':') === this.prefix;
    const [queueName, ...id] = parts.splice(hasLongId ? -4 : -2);
    return { prefix: parts.join(':'), queueName, id: id.join(':') };
  }

  clientName(suffix = '') {
    return `${this.prefix}:${Buffer.from(this.name).toString('base64')}${suffix}`;
  }

  /** Only QueueEvents calls it, when it begins to read. */
  async setName() {
    await this.#attend(false);
  }

  #identify(isWorker) {
    return (this.#client ??= { id: newClientId(), name: text(this.options.name ?? '') || undefined, isWorker });
  }

  /** With this id in a call for events, the server keeps the later ones until this backend has read them or closes. */
  get listenerId() {
    return this.#identify(false).id;
  }

  listen(after, waitMs) {
    return this.wait('events', { after, waitMs, listener: this.listenerId });
  }

  #attend(isWorker) {
    this.#identify(isWorker);
    // The next one may succeed, and the client's other calls report what is wrong.
    const attend = () => this.wait('attend', { client: this.#client }).catch(() => undefined);
    if (!this.#attendance) {
      this.#attendance = clock.setInterval(() => this.connection.isOpen && attend(), ATTEND_EVERY_MS).unref();
      // A server that has restarted knows no clients.
      this.on('ready', attend);
    }
    return (this.attended = attend());
  }

  async getClientList() {
    const { clients } = await this.call('clients');
    const suffix = ({ name, isWorker }) => (isWorker ? (name ? `:w:${name}` : '') : ':qe');
    return [clients.map((client) => clientLine(client.id, this.clientName(suffix(client)))).join('\n')];
  }

  /** As on Redis, it only waits for the first connection. */
  async waitUntilReady() {
    if (this.options.skipWaitingForReady && !this.#client) return;
    if (!this.#owner.#hasBeenReady) await this.connection.ready(this.patience);
    if (this.attended) await this.attended;
  }

  report(error) {
    if (!this.closing && this.listenerCount('error') > 0) this.emit('error', error);
  }

  /** `args` is an object, or its JSON. */
  async call(operation, args = '{}', queue = this.queue, patience = this.patience) {
    if (this.#owner.#refusesCalls) throw closed();
    this.#calls++;
    try {
      const json = typeof args === 'string' ? args : JSON.stringify(args);
      return await this.connection.call(queue, operation, json, false, operation === 'endWait' ? this.connection.patience : patience);
    } finally {
      if (--this.#calls === 0) this.#onIdle?.();
    }
  }

  /** The outcomes of an operation that goes on with cursors. */
  async *pages(operation, args = {}) {
    let cursor;
    do {
      const page = await this.call(operation, { ...args, cursor });
      yield page;
      cursor = page.cursor;
    } while (cursor !== undefined);
  }

  /** A call that `interrupt` ends at once. `late` gets an outcome that arrives after that. */
  wait(operation, args, late) {
    if (this.closing) return Promise.reject(closed());
    return new Promise((resolve, reject) => {
      const interrupt = () => reject(closed());
      this.#interrupts.add(interrupt);
      this.connection.call(this.queue, operation, JSON.stringify(args), true, this.patience).then(
        (outcome) => (this.#interrupts.delete(interrupt) ? resolve(outcome) : late?.(outcome)),
        (error) => this.#interrupts.delete(interrupt) && reject(error),
      );
    });
  }

  /** @returns {Promise<boolean>} Whether the socket has opened before `interrupt`. */
  connects() {
    return new Promise((resolve, reject) => {
      const interrupt = () => resolve(false);
      this.#interrupts.add(interrupt);
      const ready = this.connection.ready(this.patience).finally(() => this.#interrupts.delete(interrupt));
      ready.then(() => resolve(true), reject);
    });
  }

  interrupt() {
    for (const interrupt of this.#interrupts) interrupt();
    this.#interrupts.clear();
    if (this.isWorker) this.connection.hurry(this.patience, IDLE_CALLS);
  }

  async close(force = false) {
    this.closing ??= this.#close(force);
    await this.closing;
  }

  async #close(force) {
    clock.clearInterval(this.#attendance);
    const blocking = this.disconnectBlocking();
    if (this.#client) this.call('attend', { client: this.#client, leaves: true }, this.queue, this.connection.patience).catch(() => undefined);
    // A program that ends must not wait for a server that is away.
    if (this.patience.limitMs(false) === Infinity) this.connection.hurry(this.patience);
    if (!force && this.connection.isOpen) {
      await blocking;
      if (this.#calls > 0) await new Promise((resolve) => (this.#onIdle = resolve));
    }
    // A client of Redis that the program has given stays open, and a worker may still have jobs to give back.
    this.#refusesCalls = !this.isWorker && !isClient(this.options.connection);
    this.connection.leave(this);
    // BullMQ has set its own `closing` by then.
    await undefined;
    this.emit('close');
  }

  disconnect() {
    return this.close(true);
  }
}

module.exports = { Base };
