'use strict';
// Redis keeps queues with the same name apart if they have different hosts or databases. Steadfast has no such thing, and says so.
const { redisOptionsOf } = require('./patience');

/** @typedef {{ db: number, host: string }} Database */
/** @typedef {{ host?: string, port?: number | string, path?: string }} Address */

const LOOPBACK = /^(127\.0\.0\.1|\[?::1\]?)$/;

/**
 * @param {unknown} connection BullMQ's option.
 * @returns {Database | undefined} It has no credential.
 */
function databaseOf(connection) {
  /** @type {import('./patience').RedisOptions & Address & { socket?: Address, sentinels?: unknown, name?: string }} */
  const options = redisOptionsOf(connection);
  const { db, url, host, port, path, sentinels, name } = { ...options, ...options.socket };
  if ((db ?? url ?? host ?? port ?? path ?? sentinels) === undefined) return undefined;
  const parsed = url && URL.canParse(url) ? new URL(url) : undefined;
  const machine = String(parsed?.hostname || host || 'localhost').toLowerCase().replace(LOOPBACK, 'localhost');
  return {
    db: Number(/\/(\d+)(\?|$)/.exec(url ?? '')?.[1] ?? db ?? 0),
    host: (sentinels ? name : path) || `${machine}:${parsed?.port || port || 6379}`,
  };
}

/** The queues of one `steadfast()`. */
class Databases {
  /** For each queue that has named one. @type {Map<string, Database>} */
  #named = new Map();
  #hasWarned = false;

  /**
   * @param {string} queue With its prefix.
   * @param {unknown} connection BullMQ's option.
   */
  note(queue, connection) {
    const own = databaseOf(connection);
    if (this.#hasWarned || !own) return;
    const other = this.#named.get(queue) ?? own;
    // A program may make a queue for each of its users.
    if (this.#named.size < 10_000) this.#named.set(queue, own);
    const part = other.db === own.db ? 'host' : 'db';
    if (other[part] === own[part]) return;
    this.#hasWarned = true;
    process.emitWarning(`The queues ${queue} with ${part} ${other[part]} and ${part} ${own[part]} are one queue on Steadfast. Give them different prefixes or namespaces.`);
  }
}

module.exports = { Databases };
