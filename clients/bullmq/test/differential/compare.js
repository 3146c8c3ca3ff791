'use strict';
// Compares what the two sides show after a step.
const { knownOf } = require('./known');
const { Moment } = require('./moment');

/** Redis has jobs with the same millisecond in the order of their ids, and active ones in the order of taking. */
const ORDERED = { fake: ['waiting', 'prioritized', 'delayed', 'completed', 'failed'], real: ['waiting', 'prioritized'] };

const show = ({ queue, event, ...fields }) => [queue, event, ...Object.entries(fields).map((field) => field.join('=')).sort()].join(' ');

/** Real workers act side by side, and so do tags. There, only the events of each job have an order. */
function inOrder(events, { concurrency, hasTags }) {
  const streamOf = ({ queue, jobId }) => (concurrency || hasTags ? `${queue}/${jobId}` : queue);
  return events.toSorted((one, other) => streamOf(one).localeCompare(streamOf(other))).map(show);
}

/** An observation as values by aspect, without the subjects that are `excused`. */
function aspectsOf({ jobs, lists, settings, events, result, errors, isQuiet }, profile, excused) {
  const aspects = { result, errors, isQuiet, ...settings };
  for (const [key, job] of Object.entries(jobs)) {
    if (!excused.has(key)) for (const [field, value] of Object.entries(job)) aspects[`${field} ${key}`] = value;
  }
  for (const [queue, byState] of Object.entries(lists)) {
    for (const state of ORDERED[profile.hasRealClock ? 'real' : 'fake']) aspects[`order ${queue} ${state}`] = byState[state].filter((id) => !excused.has(`${queue}/${id}`));
  }
  const shown = events.filter(({ queue, event, jobId }) => !excused.has(`${queue}/${jobId}`) && !excused.has(`event ${event}`) && !excused.has(`event ${event} ${queue}/${jobId}`));
  aspects.events = shown.map(show).sort();
  aspects['order of events'] = inOrder(shown, profile);
  for (const aspect of excused) delete aspects[aspect];
  return aspects;
}

function mismatches({ redis, steadfast, profile }, excused = new Set()) {
  const [one, other] = [redis, steadfast].map((seen) => aspectsOf(seen, profile, excused));
  const differing = Object.keys({ ...one, ...other }).filter((aspect) => JSON.stringify(one[aspect]) !== JSON.stringify(other[aspect]));
  // If a job is missing, or an event, that says all.
  const follows = (aspect) => {
    const [field, key] = aspect.split(' ');
    return aspect === 'order of events' ? differing.includes('events') : field !== 'state' && (key in redis.jobs) !== (key in steadfast.jobs);
  };
  return differing.filter((aspect) => !follows(aspect)).map((aspect) => ({ aspect, redis: one[aspect], steadfast: other[aspect] }));
}

/**
 * `known` has the listed differences that show in this step, and `unknown` all that differs besides.
 * `moment` has the `step`, its `target`, the `profile`, both observations, the jobs `before` the step, and the steps before it as `history`.
 */
function compare(moment) {
  const [known, excused] = [[], new Set()];
  const listed = knownOf(moment.profile);
  let unknown = mismatches(moment);
  // The order of events only shows once other events are excused, so the differences that pass have a second turn.
  for (const difference of [...listed, ...listed.filter(({ passes }) => passes)]) {
    const own = (unknown.length > 0 && difference.subjects(new Moment(moment))) || [];
    const subjects = own.length === 0 || difference.passes ? own : [...own, ...new Moment(moment).followers()];
    const left = subjects.length > 0 ? mismatches(moment, new Set([...excused, ...subjects])) : unknown;
    if (JSON.stringify(left) === JSON.stringify(unknown)) continue;
    for (const subject of subjects) excused.add(subject);
    known.push(difference);
    unknown = left;
  }
  return { known, unknown };
}

module.exports = { compare };
