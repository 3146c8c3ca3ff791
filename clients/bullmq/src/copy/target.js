'use strict';
// The Steadfast server that gets the jobs.
const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { withJson } = require('../convert');

/** @typedef {import('./translate').Fields} Fields */
/** @typedef {{fields: Fields, data?: string}} NewJob Its data is JSON already. */

const IDS_MAX = 1000;
const QUOTA = { pauseMs: 1000, tries: 60 };

/**
 * The queues of one call must have the same tag (docs/reference/jobs.md#tags).
 * @param {string} queue
 */
const tagOf = (queue) => /\{[^}]*\}/.exec(queue)?.[0] ?? '';

/** @param {unknown} error */
const codeOf = (error) => /** @type {{code?: string}} */ (error).code;

/**
 * Whether the server has refused a call because of its jobs. Nothing has changed then.
 * @param {unknown} error
 * @returns {error is Error}
 */
const isRefusal = (error) => ['invalid', 'too-large', 'parent-taken', 'parent-not-found'].includes(codeOf(error) ?? '');

/** @param {NewJob[]} jobs */
const jsonOf = (jobs) => `[${jobs.map(({ fields, data }) => withJson(fields, 'data', data)).join(',')}]`;

class Target {
  /** @param {(name: string, options: object) => any} factory The result of `steadfast()`. */
  constructor(factory) {
    this.backend = factory('steadfast-copy', { connection: {} });
  }

  /** For messages. It has no credential. */
  get address() {
    const { origin, pathname } = new URL(this.backend.connection.url);
    return `${origin}, namespace ${decodeURIComponent(pathname.split('/').at(-2) ?? '')}`;
  }

  /**
   * @param {string} queue
   * @param {string} operation
   * @param {object | string} [args]
   * @returns {Promise<Fields>}
   */
  async call(queue, operation, args = {}) {
    for (let tries = 1; ; tries++) {
      try {
        return await this.backend.call(operation, args, queue);
      } catch (error) {
        if (codeOf(error) !== 'quota' || tries === QUOTA.tries) throw error;
        await sleep(QUOTA.pauseMs);
      }
    }
  }

  /**
   * All items that an operation lists under `field`.
   * @param {string} queue
   * @param {string} operation
   * @param {object} args
   * @param {string} field
   */
  async all(queue, operation, args, field) {
    /** @type {Fields[]} */
    const items = [];
    for (let page, cursor; !page || cursor !== undefined; cursor = page.cursor) {
      page = await this.call(queue, operation, { ...args, cursor });
      items.push(...page[field]);
    }
    return items;
  }

  /**
   * Those of these jobs that exist, by their ids.
   * @param {string} queue
   * @param {string[]} ids
   */
  async jobs(queue, ids) {
    /** @type {Map<string, Fields>} */
    const found = new Map();
    for (let start = 0; start < ids.length; start += IDS_MAX) {
      for (let rest = ids.slice(start, start + IDS_MAX); rest.length > 0; ) {
        const page = await this.call(queue, 'get', { ids: rest });
        for (const job of page.jobs) found.set(job.id, job);
        rest = page.rest;
      }
    }
    return found;
  }

  /**
   * Whether a job holds this deduplication id.
   * @param {string} queue
   * @param {string} id
   */
  async isHeld(queue, id) {
    return (await this.call(queue, 'deduplication', { id })).ids.length > 0;
  }

  /**
   * Adds all of these or none, and returns their ids.
   * @param {string} queue
   * @param {NewJob[]} jobs
   * @returns {Promise<string[]>}
   */
  async add(queue, jobs) {
    return (await this.call(queue, 'addMany', withJson({}, 'jobs', jsonOf(jobs)))).ids;
  }

  /**
   * @param {string} queue
   * @param {string} id That of the flow.
   * @param {number} part
   * @param {NewJob[]} jobs
   */
  async stage(queue, id, part, jobs) {
    await this.call(queue, 'stageFlow', withJson({ id, part }, 'jobs', jsonOf(jobs)));
  }

  /**
   * Lets the server check jobs against its limits and the caller's role. It adds none, because a job before them lacks its parent.
   * @param {string} queue
   * @param {NewJob[]} jobs
   */
  async rehearse(queue, jobs) {
    const orphan = { fields: { parent: { queue, id: randomUUID() } } };
    const alone = jobs.map(({ fields, data }) => ({ fields: { ...fields, parent: undefined }, data }));
    await this.add(queue, [orphan, ...alone]).catch((error) => (codeOf(error) === 'parent-not-found' ? undefined : Promise.reject(error)));
  }

  close() {
    return this.backend.close(true);
  }
}

module.exports = { Target, codeOf, isRefusal, tagOf };
