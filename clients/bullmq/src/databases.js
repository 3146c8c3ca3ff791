'use strict';
// Redis keeps queues with the same name apart if they have different databases. Steadfast has no such thing, and says so.
const { redisOptionsOf } = require('./patience');

/** The queues of one `steadfast()`. */
class Databases {
  /** For each queue that has named one. @type {Map<string, number>} */
  #named = new Map();
  #hasWarned = false;

  /**
   * @param {string} queue With its prefix.
   * @param {unknown} connection BullMQ's option.
   */
  note(queue, connection) {
    const { db, url, host } = /** @type {import('./patience').RedisOptions & { host?: string }} */ (redisOptionsOf(connection));
    if (this.#hasWarned || (db ?? url ?? host) === undefined) return;
    const number = Number(/\/(\d+)(\?|$)/.exec(url ?? '')?.[1] ?? db ?? 0);
    const other = this.#named.get(queue) ?? number;
    // A program may make a queue for each of its users.
    if (this.#named.size < 10_000) this.#named.set(queue, number);
    if (other === number) return;
    this.#hasWarned = true;
    process.emitWarning(`The queues ${queue} with db ${other} and db ${number} are one queue on Steadfast. Give them different prefixes or namespaces.`);
  }
}

module.exports = { Databases };
