'use strict';
// Gives each `RedisConnection` of a queue, worker or flow producer a backend in place of a socket.
const { openBackend, override } = require('../adapter');
const { standIn } = require('../redis/stand-in');
const { equipPool } = require('../sandbox');
const { backendOf, links, whenSet } = require('./links');

/** @typedef {import('./links').Library} Library */

/** Programs compare it to find out what BullMQ can do. With this one, it can do all. */
const REDIS_VERSION = '7.0.8';

const ignore = () => undefined;
/** The backends of the stand-ins. @type {WeakMap<object, any>} */
const lenders = new WeakMap();
/** The options that a worker had when it got its backend. Early versions replace them with a copy. @type {WeakMap<object, any>} */
const firstOptions = new WeakMap();

/** BullMQ has duplicated the program's client for blocking calls, and nobody else would close that. @param {any} connection */
function dropDuplicate({ _client: duplicate }) {
  if (!duplicate || lenders.has(duplicate)) return;
  duplicate.on('error', ignore);
  duplicate.disconnect();
}

/**
 * @param {Library} library
 * @param {any} owner
 * @param {any} connection
 */
function open({ QueueEvents, Worker }, owner, connection) {
  const role = { withBlockingConnection: owner instanceof Worker, blocking: owner instanceof QueueEvents };
  const lender = lenders.get(owner.opts.connection);
  if (lender && !role.withBlockingConnection && !role.blocking) {
    links.set(connection.client, { backend: lender, client: owner.opts.connection, close: ignore, disconnect: () => lender.disconnect() });
    return;
  }
  if (role.blocking) dropDuplicate(connection);
  const backend = openBackend(owner, owner.name ?? '', owner.opts, role);
  firstOptions.set(owner, owner.opts);
  Object.defineProperty(backend, 'options', { get: () => owner.opts });
  backend.on('error', (/** @type {Error} */ error) => connection.emit('error', error));
  for (const event of ['ready', 'close']) backend.on(event, () => connection.emit(event));
  const client = standIn(backend);
  lenders.set(client, backend);
  const close = (force = false) => {
    // The loop of an early worker ends without a look at the jobs that it has gathered.
    if (!force) backend.giveBackQueued();
    return backend.close(force);
  };
  links.set(connection.client, { backend, client, close, disconnect: () => backend.disconnect() });
}

/**
 * A worker's second connection only stands for its wait for a job.
 * @param {any} worker
 * @param {any} connection
 */
function openBlocking(worker, connection) {
  dropDuplicate(connection);
  const backend = backendOf(worker);
  const disconnect = () => backend.disconnectBlocking();
  links.set(connection.client, { backend, client: Object.assign(standIn(backend), { disconnect }), close: ignore, disconnect });
  // The socket is shared, and may be open already.
  const announce = () => connection.emit('ready');
  backend.waitUntilReady().then(announce).then(() => backend.on('ready', announce), ignore);
  if (worker.childPool) equipPool(worker.childPool, firstOptions.get(worker));
}

/** A connection that the program has made for itself gets no link, and stays on Redis. @param {Library} library */
function adaptRedisConnection({ RedisConnection }) {
  override(RedisConnection.prototype, (original) => ({
    async init() {
      // Its owner has stored it by then.
      await undefined;
      const link = links.get(this.client);
      if (!link) return original.init.call(this);
      if (!this.closing) this.status = 'ready';
      this.version = REDIS_VERSION;
      return link.client;
    },
    checkBlockingOptions(...args) {
      // On Redis, BullMQ has corrected the options of the client that it shares.
      if (!lenders.has(this._client)) original.checkBlockingOptions.apply(this, args);
    },
    async disconnect(wait) {
      const link = links.get(this.client);
      await (link ? link.disconnect() : original.disconnect.call(this, wait));
    },
    async reconnect() {
      if (!links.has(this.client)) await original.reconnect.call(this);
    },
    async close(force) {
      const link = links.get(this.client);
      if (!link) return Promise.resolve().then(() => original.close.call(this, force));
      Object.assign(this, { closing: true, status: 'closing' });
      // Calls that were made just before still wait for the client.
      await this.client;
      await link.close(force);
      this.status = 'closed';
    },
  }));
}

/** @param {Library} library */
function adaptConnections(library) {
  adaptRedisConnection(library);
  whenSet(library.Worker.prototype, 'blockingConnection', openBlocking);
  for (const { prototype } of [library.QueueBase, library.FlowProducer]) {
    whenSet(prototype, 'connection', (owner, connection) => open(library, owner, connection));
    override(prototype, () => ({
      // `client` itself does not wait, because one failure to connect would stay in that promise for ever.
      async waitUntilReady() {
        await backendOf(this).waitUntilReady();
        return this.client;
      },
    }));
  }
}

module.exports = { adaptConnections };
