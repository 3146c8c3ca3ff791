'use strict';
// What each step does with BullMQ. `run` gets a side, the step, and the step's job if the operation has a `target`.
const { HOUR } = require('./time');

const ANY = [];
const flowOf = ({ children, ...node }) => ({ name: 'job', ...node, children: children?.map(flowOf) });
const nodesOf = (node) => [node, ...(node.children ?? []).flatMap(nodesOf)];

const onQueue = (run) => ({ run: (side, step) => run(side.queues[step.queue], step) });
/** An operation on a job, in one of these states if there is such a job. */
const onJob = (target, run) => ({ target, run: async (side, step, { queue, id }) => run(await side.queues[queue].getJob(id), step, side) });
/** An operation of the worker that has a job. */
const report = { target: ['active'], needsState: true, run: (side, step, job) => side.workers.report(job, step) };

const add = onQueue(async (queue, { at, opts }) => (await queue.add('job', { at }, structuredClone(opts))).id);

async function addFlow(side, { tree }) {
  for (const { children, opts } of nodesOf(tree)) if (children) side.parents.add(opts.jobId);
  return (await side.flows.add(flowOf(tree))).job.id;
}

async function read(queue, { state, range, asc }) {
  const jobs = await queue.getJobs([state], ...range, asc);
  return [jobs.map((job) => job.id), await queue.getCountsPerPriority?.([0, 1, 2, 5]), await queue.isMaxed?.(), await queue.count(), await queue.getJobCounts()];
}

const OPERATIONS = {
  add,
  addOnce: add,
  addBulk: onQueue(async (queue, { all }) => (await queue.addBulk(all.map((opts) => ({ name: 'job', data: {}, opts })))).map((job) => job.id)),
  flow: { run: addFlow },
  addChild: onJob(['active', 'waiting-children'], async (parent, { queue, opts }, side) => {
    side.parents.add(parent.id);
    return (await side.queues[queue].add('job', {}, { ...opts, parent: { id: parent.id, queue: parent.queueQualifiedName } })).id;
  }),

  take: { run: (side, { queue }) => side.workers.take(queue) },
  complete: report,
  fail: report,
  postpone: report,
  release: report,
  awaitChildren: report,
  stall: { ...report, run: (side, _, job) => side.workers.stall(job) },
  crash: { run: (side, { queue }) => side.workers.crash(queue) },

  remove: onJob(ANY, (job, { keepChildren }) => job.remove({ removeChildren: !keepChildren })),
  retry: onJob(['failed', 'completed'], async (job, { resetAttemptsMade }) => job.retry((await job.isCompleted()) ? 'completed' : 'failed', { resetAttemptsMade })),
  promote: onJob(['delayed'], (job) => job.promote()),
  changeDelay: onJob(['delayed'], (job, { delay = 0 }) => job.changeDelay(delay)),
  changePriority: onJob(ANY, (job, { priority, lifo }) => job.changePriority({ priority, lifo })),
  changeData: onJob(ANY, (job, { at }) => job.updateData({ changed: at })),
  progress: onJob(ANY, (job, { at }) => job.updateProgress({ at })),
  log: onJob(ANY, async (job, { at }, side) => [await job.log(`at ${at}`), await side.queues[job.queueName].getJobLogs(job.id)]),
  detach: onJob(ANY, (job) => job.removeChildDependency()),
  removeChildren: onJob(['waiting-children'], (job) => job.removeUnprocessedChildren()),

  pause: onQueue((queue) => queue.pause()),
  resume: onQueue((queue) => queue.resume()),
  drain: onQueue(async (queue, { delayed }) => void (await queue.drain(delayed))),
  clean: onQueue(async (queue, { state, grace = 0, limit = 0 }) => (await queue.clean(grace, limit, state === 'waiting' ? 'wait' : state)).sort()),
  retryJobs: onQueue((queue, { state }) => queue.retryJobs({ state })),
  promoteJobs: onQueue((queue) => queue.promoteJobs()),
  obliterate: onQueue((queue, { force }) => queue.obliterate({ force })),
  read: onQueue(read),

  endDeduplication: onQueue((queue, { id }) => queue.removeDeduplicationKey(id)),
  upsert: onQueue(async (queue, { id, repeat, opts }) => (await queue.upsertJobScheduler(id, { ...repeat }, { opts: { ...opts } }))?.id),
  removeScheduler: onQueue((queue, { id }) => queue.removeJobScheduler(id)),
  limitConcurrency: onQueue(async (queue, { max }) => void (await (max ? queue.setGlobalConcurrency(max) : queue.removeGlobalConcurrency()))),
  limitRate: onQueue(async (queue, { max }) => void (await (max ? queue.setGlobalRateLimit(max, HOUR) : queue.removeGlobalRateLimit()))),
  holdBack: onQueue((queue) => queue.rateLimit(HOUR)),
  endRateLimit: onQueue((queue) => queue.removeRateLimitKey()),
};

/** The job that a step's number picks among those of a snapshot. */
function targetOf({ op, job: number = 0 }, jobs) {
  const { target, needsState } = OPERATIONS[op];
  const fitting = jobs.filter((job) => target.includes(job.state));
  const among = fitting.length > 0 || needsState ? fitting : jobs;
  return among[number % among.length];
}

module.exports = { OPERATIONS, nodesOf, targetOf };
