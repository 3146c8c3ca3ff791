'use strict';
// Reads and publishes the events of a queue.
const { delegate, delegateAtOnce, itself } = require('./links');

/** @typedef {[id: string, fields: string[]]} Entry */

/**
 * BullMQ 5 also emits `deduplicated` under its former name.
 * @param {Entry} entry
 * @returns {Entry[]}
 */
function withDebounced(entry) {
  const [id, fields] = entry;
  if (fields[1] !== 'deduplicated') return [entry];
  const valueOf = (/** @type {string} */ name) => fields[fields.findIndex((field, index) => index % 2 === 0 && field === name) + 1];
  return [[id, ['event', 'debounced', 'jobId', valueOf('jobId'), 'debounceId', valueOf('deduplicationId')]], entry];
}

/**
 * What the library's loop reads from. That loop stays, because the versions decode events differently.
 * @param {any} backend
 * @param {{ lastEventId?: string, blockingTimeout: number }} options
 */
function sourceOf(backend, { lastEventId, blockingTimeout }) {
  let after = lastEventId || '$';
  const read = async () => {
    const [key, entries] = (await backend.readEvents(after, blockingTimeout))?.[0] ?? [];
    if (!entries) return null;
    after = entries.at(-1)[0];
    return [[key, entries.flatMap(withDebounced)]];
  };
  return { xread: read };
}

/** @param {import('./links').Library} library */
function adaptEvents({ QueueEvents, QueueEventsProducer }) {
  delegateAtOnce(QueueEvents.prototype, itself, {
    async run(backend) {
      if (this.running) throw new Error('Queue Events is already running.');
      this.running = true;
      try {
        await backend.setName();
        await this.consumeEvents(sourceOf(backend, this.opts));
      } finally {
        this.running = false;
      }
    },
  });
  delegate(QueueEventsProducer?.prototype, itself, {
    async publishEvent(backend, { eventName, ...fields }) {
      await backend.publishEvent({ event: eventName, ...fields });
    },
  });
}

module.exports = { adaptEvents, withDebounced };
