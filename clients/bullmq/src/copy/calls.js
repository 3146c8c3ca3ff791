'use strict';
// Divides flows into calls of the server.
const { whole } = require('../convert');
const { tagOf } = require('./target');

/** @typedef {import('./flows').Member} Member */

/** A call takes no further job beyond these. Larger calls would delay the server's other callers. */
const CALL = { jobs: 500, length: 512 << 10, queues: 40, lines: 10_000 };

/** What one call has so far. */
class Room {
  jobs = 0;
  length = 0;
  lines = 0;
  /** @type {Set<string>} */
  queues = new Set();

  /**
   * Counts a job, and returns whether the call is still small enough. The first job always fits.
   * @param {Member} member
   */
  take({ queue, fields, data }) {
    const [first = queue.name] = this.queues;
    this.length += data.length + JSON.stringify(fields).length;
    this.lines += fields.history?.logs?.length ?? 0;
    this.queues.add(queue.name).add(fields.parent?.queue ?? queue.name);
    const isSmall = this.jobs < CALL.jobs && this.length <= CALL.length && this.lines <= CALL.lines && this.queues.size <= CALL.queues;
    return this.jobs++ === 0 || (isSmall && tagOf(first) === tagOf(queue.name));
  }
}

/**
 * Puts neighbours into one call as long as they fit. An item that is too large by itself stays alone.
 * @param {Member[][]} items
 * @param {(item: Member[]) => boolean} mayShare
 */
function divide(items, mayShare) {
  /** @type {Member[][][]} */
  const calls = [];
  let room = new Room();
  for (const item of items) {
    if (calls.length > 0 && mayShare(item) && item.every((member) => room.take(member))) {
      calls[calls.length - 1].push(item);
      continue;
    }
    calls.push([item]);
    room = new Room();
    if (!mayShare(item) || !item.every((member) => room.take(member))) room.jobs = Infinity;
  }
  return calls;
}

/**
 * Puts flows together that one `addMany` can add. Any other flow stays alone.
 * @param {Member[][]} flows
 */
const pack = (flows) => divide(flows, (flow) => !flow.some(hasDistantParent));

/**
 * The jobs of one result of `pack`, call by call.
 * @param {Member[][]} flows
 */
const partsOf = (flows) => (flows.length > 1 ? [flows.flat()] : divide(flows[0].map((member) => [member]), () => true).map((call) => call.flat()));

/**
 * Whether one `addMany` can add these. Otherwise they are staged (docs/reference/job-protocol.md#large-flows).
 * @param {Member[][]} parts
 */
const isOneCall = (parts) => parts.length === 1 && !parts[0].some(hasDistantParent);

/** @param {Member} member */
const hasDistantParent = ({ queue, fields }) => fields.parent !== undefined && tagOf(fields.parent.queue) !== tagOf(queue.name);

/**
 * A parent in a staged flow must wait until it has all its children, also if they have ended.
 * @param {Member} parent
 */
function hold({ fields }) {
  // If another job took its deduplication id meanwhile, its children would have no parent.
  fields.deduplication = undefined;
  if (fields.waitsForChildren || fields.history?.state) return;
  // The delay of a parent begins when it no longer waits.
  Object.assign(fields, { waitsForChildren: true, delayMs: fields.delayMs && whole(fields.addedAt + fields.delayMs - Date.now()) });
}

module.exports = { hold, isOneCall, pack, partsOf };
