'use strict';
// Adds each job to Steadfast exactly once, wherever the command is killed.
//
// One script marks jobs in Redis as copied, and stores the call that adds them in an outbox. The call leaves the outbox when the server
// has answered. Otherwise the next run begins by repeating it. By then a job may have run and be gone, so its id cannot stop
// the repeat. A receipt does: each call also adds a job to a paused queue of the move, its ledger. The receipt's group has room for
// one job, so the server refuses the whole call the second time. The ledger is removed when the outbox is empty. A receipt is a
// child of its run's job in the ledger, so a late call of an earlier run is refused after that, too.
//
// A flow that needs several calls is staged before its jobs are marked. The call in the outbox is then the `addFlow`.
const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { hold, isOneCall } = require('./calls');
const { codeOf, isRefusal, tagOf } = require('./target');

/** @typedef {import('./flows').Member} Member */
/**
 * @typedef {object} Call
 * @property {string} id Also that of its receipt, and of its staged flow.
 * @property {string} queue
 * @property {(import('./target').NewJob & {key?: string})[]} jobs Of staged jobs, it only has enough to count and name them.
 * @property {number} [parts] How many are staged.
 */

/** It begins the fields of a queue's record that name its ledgers. */
const LEDGER = 'ledger:';
/** It begins the fields that name flows of which the server has refused more jobs than it has named. */
const INCOMPLETE = 'incomplete:';
const REFUSALS_NAMED = 100;
const POLL_MS = { first: 2, max: 200 };

/** @param {Member[]} members */
const marksOf = (members) => members.flatMap(({ queue, key, fields, state }) => (key ? [{ key, home: queue.key(''), mark: queue.markOf(fields.id), state }] : []));

class Outbox {
  /** @type {Set<string>} The ledgers that have this run's job. */
  #open = new Set();

  /**
   * @param {import('./redis-queue').RedisQueue} queue
   * @param {import('./target').Target} target
   * @param {import('./findings').Findings} findings
   */
  constructor(queue, target, findings) {
    this.queue = queue;
    this.target = target;
    this.findings = findings;
  }

  /** @param {Member[]} members Jobs that Steadfast has already. */
  mark(members) {
    return this.queue.enqueue('', marksOf(members));
  }

  /**
   * If the server refuses the jobs, they are as they were before.
   * @param {Member[][]} parts
   */
  async send(parts) {
    const [id, queue] = [randomUUID(), parts[0][0].queue.name];
    const jobs = parts[0].map(({ key, fields, data }) => ({ key, fields, data }));
    const call = isOneCall(parts) ? { id, queue, jobs } : await this.#stage(id, queue, parts);
    await this.queue.enqueue(JSON.stringify(call), marksOf(parts.flat()));
    await this.#deliver(call);
  }

  /** Sends what an earlier run has left. If the server refuses it, this run reads its jobs again. */
  async recover() {
    const json = await this.queue.redis.get(this.queue.outbox);
    if (json) await this.#deliver(JSON.parse(json)).catch((error) => (isRefusal(error) ? undefined : Promise.reject(error)));
  }

  /** Tells of the flows whose marks cannot be trusted. Each run does, until the operator has dealt with them. */
  reportIncomplete() {
    for (const field of Object.keys(this.queue.record).filter((field) => field.startsWith(INCOMPLETE))) {
      const advice = `add what it lacks there, and then remove the field ${field} from the hash ${this.queue.recordKey}`;
      this.findings.problem(`a part of the flow of ${field.slice(INCOMPLETE.length)}`, `Steadfast has refused it; ${advice}`);
    }
  }

  /** Removes the ledgers. The outbox must be empty. */
  async close() {
    for (const field of Object.keys(this.queue.record).filter((field) => field.startsWith(LEDGER))) {
      const ledger = field.slice(LEDGER.length);
      await this.queue.checkOwner();
      await this.target.call(ledger, 'pause');
      await this.target.all(ledger, 'obliterate', { force: true }, 'ids');
      await this.queue.remember(field);
    }
    await this.queue.checkOwner();
  }

  /**
   * @param {string} id
   * @param {string} queue
   * @param {Member[][]} parts
   * @returns {Promise<Call>}
   */
  async #stage(id, queue, parts) {
    const members = parts.flat();
    for (const { parent } of members) if (parent) hold(parent);
    const receipt = { fields: { queue: await this.#ledgerOf(queue), id, name: 'receipt' } };
    for (const [part, jobs] of [[receipt], ...parts].entries()) await this.target.stage(queue, id, part, jobs);
    const jobs = members.map(({ key, fields: { queue, id, history } }) => ({ key, fields: { queue, id, history: { state: history?.state } } }));
    return { id, queue, jobs, parts: parts.length + 1 };
  }

  /** @param {Call} call */
  async #deliver(call) {
    const ledger = await this.#ledgerOf(call.queue);
    const refused = await (call.parts ? this.#addStaged(call, ledger) : this.#add(call, ledger)).catch(async (error) => {
      if (isRefusal(error)) await this.queue.dequeue(call.jobs.flatMap(({ key }) => key ?? []));
      throw error;
    });
    await this.queue.dequeue(refused.flatMap(({ key }) => key ?? []));
    this.findings.count(call.jobs.filter((job) => !refused.includes(job)));
  }

  /**
   * @param {Call} call
   * @param {string} ledger
   * @returns {Promise<Call['jobs']>} No job, because the server adds all or none.
   */
  async #add({ id, queue, jobs }, ledger) {
    const receipt = { queue: ledger, name: 'receipt', group: id, groupSizeMax: 1, parent: { queue: ledger, id: this.queue.run } };
    try {
      const [, ...ids] = await this.target.add(queue, [{ fields: receipt }, ...jobs]);
      const deduplicated = jobs.filter(({ fields }, index) => fields.id !== ids[index]);
      for (const { fields } of deduplicated) this.findings.note(this.queue, 'new jobs on Steadfast have deduplicated these', fields.id);
    } catch (error) {
      if (codeOf(error) !== 'group-full') throw error;
    }
    return [];
  }

  /**
   * The server forgets a staged flow after an hour, whether it has added it or not. Then the receipt tells which.
   * @param {Call} call
   * @param {string} ledger
   * @returns {Promise<Call['jobs']>} The jobs that the server has refused.
   */
  async #addStaged({ id, queue, jobs, parts }, ledger) {
    await this.target.call(queue, 'addFlow', { id, parts }).catch(async (error) => {
      if (!isRefusal(error) || (await this.target.jobs(ledger, [id])).size === 0) throw error;
    });
    let flow;
    for (let ms = POLL_MS.first; (flow = await this.target.call(queue, 'flow', { id })).exists && !flow.isDone; ms *= 2) await sleep(Math.min(ms, POLL_MS.max));
    /** @type {import('./translate').Fields[]} */
    const refusals = flow.refused;
    if (refusals.length >= REFUSALS_NAMED || refusals.some(({ job }) => !job)) await this.queue.remember(INCOMPLETE + jobs[0].key, '');
    return refusals.flatMap(({ job, refusal }) => {
      const refused = jobs.filter(({ fields }) => fields.queue === job?.queue && fields.id === job?.id);
      this.findings.problem(refused[0]?.key ?? `a part of the flow of ${jobs[0].key}`, refusal.message);
      return refused;
    });
  }

  /**
   * The ledger for the calls to a queue. It has the same tag.
   * @param {string} queue
   */
  async #ledgerOf(queue) {
    const ledger = `${tagOf(queue)}steadfast-copy-${this.queue.move}`;
    if (this.#open.has(ledger)) return ledger;
    await this.queue.remember(LEDGER + ledger, '');
    await this.target.call(ledger, 'pause');
    await this.target.add(ledger, [{ fields: { id: this.queue.run, name: 'run', waitsForChildren: true } }]);
    // A later run may have sent the call and removed the ledger meanwhile.
    await this.queue.checkOwner();
    this.#open.add(ledger);
    return ledger;
  }
}

module.exports = { Outbox };
