'use strict';
// Chooses the ids of jobs on Steadfast. The server ignores a job whose id it has already, and that must not lose one.
const { isDeepStrictEqual } = require('node:util');
const { text } = require('../convert');
const { CannotCopy } = require('./findings');
const { isNumber } = require('./redis-queue');

/** @typedef {import('./flows').Member} Member */
/** @typedef {import('./translate').Fields} Fields */

/**
 * A move that an earlier version has begun goes on with its prefix for automatic ids, so that it recognises its own jobs.
 * @param {Member} member
 * @returns {string}
 */
const idOf = ({ queue, id, fields }) => (!queue.keepsIds && isNumber(id) && String(fields.options?.jobId) !== id ? `redis-${id}` : text(id));

class Ids {
  /** @type {Map<string, Map<string, Fields>>} The jobs that have an id, by queue. */
  #taken = new Map();
  /** @type {Set<Member>} The jobs whose deduplication id another job holds. */
  #held = new Set();

  /** @param {import('./findings').Findings} findings */
  constructor(findings) {
    this.findings = findings;
  }

  /**
   * Asks the server about the ids that these jobs want or name.
   * @param {import('./target').Target} target
   * @param {Member[]} members
   */
  async load(target, members) {
    for (const queue of new Set(members.map(({ queue }) => queue))) {
      this.#taken.set(queue.name, await target.jobs(queue.name, members.filter((it) => it.queue === queue).map(idOf)));
    }
    // A parent that an earlier run has copied may have ended and be gone.
    for (const { fields } of members.filter(({ fields }) => fields.parent)) {
      if ((await target.jobs(fields.parent.queue, [fields.parent.id])).size === 0) fields.parent = undefined;
    }
    for (const member of members.filter(({ fields }) => fields.deduplication)) {
      if (await target.isHeld(member.queue.name, member.fields.deduplication.id)) this.#held.add(member);
    }
    return this;
  }

  /**
   * Gives the jobs of a flow their ids and parents. Returns whether the server has all of them already.
   * @param {Member[]} flow
   */
  assign(flow) {
    const areThere = flow.map((member) => this.#assign(member, flow.length === 1));
    for (const { fields, parent, onFailure } of flow) {
      if (parent) fields.parent = { queue: parent.queue.name, id: parent.fields.id, onFailure };
    }
    return areThere.every(Boolean);
  }

  /**
   * @param {Member} member
   * @param {boolean} isAlone
   */
  #assign(member, isAlone) {
    const { queue, id, key, fields } = member;
    const taken = /** @type {Map<string, Fields>} */ (this.#taken.get(queue.name));
    const other = taken.get((fields.id = idOf(member)));
    // Redis has let this job pass, so it runs.
    if (this.#held.has(member)) fields.deduplication = undefined;
    if (!other) return !taken.set(fields.id, {});
    const isAlike = other.name === fields.name && isDeepStrictEqual(other.data ?? null, JSON.parse(member.data));
    // Redis may have lost the mark in a crash. A scheduler's job has its time in its id.
    if ((isAlike && other.addedAt === fields.addedAt && !queue.hasOtherSource) || (id.startsWith('repeat:') && other.schedulerId)) return true;
    if (fields.id.startsWith('redis-') || (isNumber(id) && !(isAlike && other.options?.jobId && fields.options?.jobId)) || !key) {
      fields.id = `${fields.id}-${queue.move}-${fields.addedAt ?? Date.now()}`;
      this.findings.note(queue, 'jobs get longer ids, because other jobs have theirs', fields.id);
      return false;
    }
    if (!isAlike || !isAlone) throw new CannotCopy(`Steadfast has another job with the id of ${key}; remove one of the two`);
    this.findings.note(queue, 'Steadfast has jobs with the same id, name and data already', id);
    return true;
  }
}

module.exports = { Ids };
