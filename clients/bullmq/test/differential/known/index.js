'use strict';
// The differences that docs/migrate/bullmq-differences.md lists, by the names that they have there.
//
// `subjects` gets a Moment. If the difference can show in that step, it returns what may differ: jobs as `queue/id`, or aspects (see
// compare.js). All else must still be the same. A sequence ends there, unless the difference `passes` without a trace.
const KNOWN = ['jobs', 'flows', 'tags', 'deduplication', 'schedulers'].flatMap((topic) => require(`./${topic}`));

// Those that pass come first, so that no other one ends a sequence without need.
module.exports = { KNOWN: KNOWN.toSorted((one, other) => !!other.passes - !!one.passes) };
