'use strict';
// Adds jobs: one, many, or flows.
const { override } = require('../adapter');
const { backendOf, delegateAtOnce, itsQueue } = require('./links');
const { newJobOf } = require('./shapes');

/** @typedef {import('./links').Fields} Fields */

/** Gathers the jobs that BullMQ would put into a transaction. */
class Batch {
  /** @type {Fields[]} */
  entries = [];

  /** @param {any} backend */
  constructor(backend) {
    this.backend = backend;
  }

  /** `FlowProducer` calls it. Most versions ignore the errors in its result, so it throws them. */
  async exec() {
    const results = await this.backend.addFlow(this.entries);
    for (const [error] of results) if (error) throw error;
    return results;
  }
}

/** The producer for one call, in which its transaction is a `Batch`. @param {any} producer */
function batching(producer) {
  const client = { multi: () => new Batch(backendOf(producer)) };
  const own = (/** @type {string} */ name) => ({ value: producer[name].bind(producer) });
  return Object.create(producer, { connection: { value: { client } }, addNode: own('addNode'), addNodes: own('addNodes') });
}

/**
 * A program that calls `job.addJob` itself may only name the parent by its key.
 * @param {any} backend
 * @param {Fields} json
 * @param {string} parentKey
 */
function withParent(backend, json, parentKey) {
  const { prefix, queueName, id } = backend.parseNodeKey(parentKey);
  return { ...json, parentKey, parent: { id, queueKey: `${prefix}:${queueName}` } };
}

/** @param {import('./links').Library} library */
function adaptAdding({ FlowProducer, Job, Scripts }) {
  delegateAtOnce(Scripts.prototype, itsQueue, {
    addJob(backend, client, json, options, jobId, parentOptions = {}) {
      const jobData = newJobOf(json.parent || !parentOptions.parentKey ? json : withParent(backend, json, parentOptions.parentKey), options);
      if (!(client instanceof Batch)) return backend.addJob(jobData, jobId, parentOptions);
      const addToWaitingChildren = Boolean(parentOptions.addToWaitingChildren ?? parentOptions.waitChildrenKey);
      client.entries.push({ jobData, jobId, prefix: backend.prefix, queueName: backend.name, parentKeyOpts: { addToWaitingChildren } });
      return Promise.resolve(jobId);
    },
  });
  override(Job, () => ({
    async createBulk(queue, /** @type {Fields[]} */ wanted) {
      // `add` waits for it too, and must not be overtaken.
      await queue.client;
      const batch = new Batch(backendOf(queue));
      const jobs = wanted.map(({ name, data, opts }) => new this(queue, name, data, opts, opts?.jobId));
      for (const job of jobs) job.addJob(batch);
      const ids = await batch.backend.addJobs(batch.entries.map(({ jobData, jobId }) => ({ job: jobData, jobId })));
      return jobs.map((job, index) => Object.assign(job, { id: ids[index] }));
    },
  }));
  override(FlowProducer.prototype, (original) => ({
    add(...args) {
      return original.add.apply(batching(this), args);
    },
    addBulk(...args) {
      return original.addBulk.apply(batching(this), args);
    },
  }));
}

module.exports = { Batch, adaptAdding };
