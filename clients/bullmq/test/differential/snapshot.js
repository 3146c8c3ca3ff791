'use strict';
// All that BullMQ's getters say about the queues of one side.

const STATES = ['waiting', 'prioritized', 'delayed', 'waiting-children', 'active', 'completed', 'failed'];
const FIELDS = [
  'name', 'data', 'attemptsMade', 'attemptsStarted', 'stalledCounter', 'failedReason', 'returnvalue', 'progress', 'priority', 'parentKey',
  'deferredFailure', 'deduplicationId', 'repeatJobKey',
];
/** Only the fake clock gives both sides the same values. */
const TIMES = ['delay', 'timestamp', 'processedOn', 'finishedOn'];

const sorted = (object = {}) => Object.entries(object).sort();

async function describeJob(job, state, { profile, parents }) {
  const fields = [...FIELDS, ...(profile.hasRealClock ? [] : TIMES)].map((field) => [field, job[field] || undefined]);
  const described = { queue: job.queueName, id: job.id, state, ...Object.fromEntries(fields), stackTraces: job.stacktrace?.length ?? 0 };
  if (!parents.has(job.id)) return described;
  const { processed, unprocessed = [], ignored, failed = [] } = await job.getDependencies();
  return { ...described, children: { processed: sorted(processed), pending: unprocessed.sort(), ignored: sorted(ignored), failed: failed.sort() } };
}

/** The jobs of a queue, and their ids by state. A list is only read if its count is not 0. */
async function readJobs(queue, side) {
  const counts = await queue.getJobCounts(...STATES);
  // BullMQ 5 has the waiting jobs of a paused queue under another name.
  const typeOf = (state) => (state === 'waiting' && counts.paused > 0 ? 'paused' : state);
  const lists = await Promise.all(STATES.map(typeOf).map((state) => (counts[state] > 0 ? queue.getRanges([state], 0, -1, true) : [])));
  const read = async (state, id) => {
    const job = await queue.getJob(id);
    return job ? describeJob(job, state, side) : { queue: queue.name, id, state, isMissing: true };
  };
  const jobs = await Promise.all(STATES.flatMap((state, index) => lists[index].map((id) => read(state, id))));
  const miscounted = STATES.filter((state, index) => counts[typeOf(state)] !== lists[index].length);
  return { jobs, miscounted, lists: Object.fromEntries(STATES.map((state, index) => [state, lists[index]])) };
}

/** What else the profile can change, by subject. */
async function readSettings(queue, { weights }) {
  const holder = async (id) => [`deduplication ${id}`, (await queue.getDeduplicationJobId?.(id)) ?? undefined];
  const [paused, holders, schedulers, limitedMs] = await Promise.all([
    (weights.pause || weights.obliterate) && queue.isPaused(),
    weights.addOnce ? Promise.all(['d', 'e'].map(holder)) : [],
    weights.upsert && queue.getJobSchedulers ? queue.getJobSchedulers() : [],
    weights.limitRate && queue.getRateLimitTtl(),
  ]);
  const scheduler = ({ key, next, iterationCount, limit, every, pattern, startDate, endDate }) => [`scheduler ${key}`, { next, iterationCount, limit, every, pattern, startDate, endDate }];
  return { [`queue ${queue.name}`]: { paused, isLimited: limitedMs > 0 }, ...Object.fromEntries([...holders, ...schedulers.map(scheduler)]) };
}

/** `jobs` is by `queue/id`, `lists` by queue and state. */
async function snapshot(side) {
  const seen = { jobs: {}, lists: {}, settings: {} };
  for (const [name, queue] of Object.entries(side.queues)) {
    const [{ jobs, lists, miscounted }, settings] = await Promise.all([readJobs(queue, side), readSettings(queue, side.profile)]);
    for (const job of jobs.sort((one, other) => one.id.localeCompare(other.id))) seen.jobs[`${name}/${job.id}`] = job;
    seen.lists[name] = lists;
    Object.assign(seen.settings, settings, { [`wrong counts ${name}`]: miscounted });
  }
  return seen;
}

/** The queue, id and state of each job in such lists. */
function jobsIn(lists) {
  const ofQueue = ([queue, byState]) => STATES.flatMap((state) => byState[state].map((id) => ({ queue, id, state })));
  return Object.entries(lists).flatMap(ofQueue).sort((one, other) => `${one.queue}/${one.id}`.localeCompare(`${other.queue}/${other.id}`));
}

module.exports = { jobsIn, snapshot };
