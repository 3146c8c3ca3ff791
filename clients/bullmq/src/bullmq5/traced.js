'use strict';
// The spans of those methods that the adapter replaces as a whole.

const INTERNAL = 0;

/**
 * Runs `work` in a span, if this version has telemetry.
 * @param {any} queue
 * @param {string} operation
 * @param {object} attributes
 * @param {() => Promise<any>} work
 */
function traced(queue, operation, attributes, work) {
  if (!queue.trace || !queue.opts.telemetry) return work();
  return queue.trace(INTERNAL, operation, queue.name, (/** @type {any} */ span) => {
    span?.setAttributes(attributes);
    return work();
  });
}

module.exports = { traced };
