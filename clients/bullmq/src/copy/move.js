'use strict';
// One run of the copy, over all its queues (docs/migrate/from-bullmq.md).
const { Findings } = require('./findings');
const { Flows } = require('./flows');
const { leftovers } = require('./leftovers');
const { LABEL, QueueMove } = require('./queue-move');
const { Source } = require('./source');
const { Target } = require('./target');
const { awaitWorkers } = require('./workers');

/**
 * @typedef {object} Options
 * @property {import('ioredis').Redis} redis
 * @property {(name: string, options: object) => any} backend The result of `steadfast()`.
 * @property {string | string[]} [prefix]
 * @property {(line: string) => void} [report] Gets the progress, and the notes for the operator.
 * @property {() => void} [onPause] Called before the first change.
 * @property {boolean} [dryRun] Changes nothing on either side.
 * @property {boolean} [finished] Also copies completed and failed jobs.
 * @property {boolean} [close] Also makes Redis fail each later add.
 * @property {boolean} [partial] Jobs in queues and databases that the run does not copy are no problem.
 * @property {boolean} [again] Copies a queue anew that an earlier run has copied to another server.
 * @property {number} [waitMs] How long to wait for the jobs of old workers.
 */
/**
 * @typedef {object} Context What the parts of a run share.
 * @property {Source} source
 * @property {Target} target
 * @property {Findings} findings
 * @property {Flows} flows
 * @property {boolean} isDry
 * @property {boolean} withFinished
 * @property {() => void} progress
 */

/** A run ends when a pass finds no new job. If so many do not get there, the old producers still work. */
const PASSES_MAX = 5;
const PROGRESS_MS = 5000;
const ADD_BULK = 'add fails in a closed queue, but Bull hides that error from addBulk, which returns jobs without ids. Make sure that no such producer is left';

/**
 * @param {Options} options
 * @param {string[]} names
 * @returns {Promise<Findings>}
 */
async function move(options, names) {
  const { redis, backend, prefix = 'bull', report = () => {}, dryRun: isDry = false, finished: withFinished = false } = options;
  const [source, findings] = [new Source(redis), new Findings()];
  const { queues, others } = await source.choose([prefix].flat(), names);
  if (others.length > 0) report(`These queues stay in Redis as they are: ${others.join(', ')}`);
  const flows = new Flows(source, findings, withFinished, isDry);
  const context = { source, findings, flows, isDry, withFinished, target: new Target(backend), progress: progressOf(findings, report) };
  try {
    const moves = queues.map((queue) => new QueueMove(queue, context));
    for (const move of moves) await move.check(options.again ?? false);
    report(`${isDry ? 'Checking' : 'Pausing and copying'} ${queues.map(({ name }) => name).join(', ')} for ${context.target.address}`);
    // A server that is too old refuses this, so it comes before the pause.
    if (!isDry) for (const move of moves) await move.reserveIds();
    if (!isDry) options.onPause?.();
    if (!isDry) for (const queue of queues) await queue.pause();
    for (const move of moves) await move.copySettings();
    if (!isDry) for (const move of moves) await move.outbox.recover();
    if (!isDry) await awaitWorkers(queues, options.waitMs ?? Infinity, report);
    // A worker that ends a job may add the next one.
    if (!isDry && options.close) for (const queue of queues) await queue.close();
    await copyAll(moves, context);
    for (const move of moves) await move.end();
    if (options.close) queues.filter(({ library }) => library === 'Bull').forEach((queue) => findings.note(queue, ADD_BULK));
    for (const { what, remedy } of await leftovers(source, others)) {
      if (options.partial) report(`${what} has jobs that stay in Redis`);
      else findings.problem(what, `it has jobs; ${remedy}, or leave them in Redis with --partial`);
    }
    return findings;
  } finally {
    findings.notes.forEach((note) => report(note));
    await context.target.close();
  }
}

/**
 * @param {QueueMove[]} moves
 * @param {Context} context
 */
async function copyAll(moves, { findings, isDry }) {
  /** @type {QueueMove[]} */
  let busy = [];
  for (let pass = 0; pass < PASSES_MAX; pass++) {
    busy = [];
    for (const move of moves) if (await move.pass()) busy.push(move);
    if (isDry || (busy.length === 0 && pass > 0)) return;
  }
  for (const { queue } of busy) findings.problem(`what ${queue.qualified} gets from now on`, 'a program still adds jobs to Redis; run the command again when it has stopped');
}

/**
 * @param {Findings} findings
 * @param {(line: string) => void} report
 */
function progressOf({ counts }, report) {
  let reportAt = performance.now() + PROGRESS_MS;
  return () => {
    if (performance.now() < reportAt) return;
    report(`${counts.jobs + counts.finished} jobs so far`);
    reportAt = performance.now() + PROGRESS_MS;
  };
}

/**
 * Gives the copied jobs back to Redis, and returns the names of their queues. It changes nothing while Steadfast has one of these,
 * unless `force` is set.
 * @param {Options & {force?: boolean}} options
 * @param {string[]} names
 */
async function undo({ redis, backend, prefix = 'bull', force }, names) {
  // A queue has this field from its pause until it is given back.
  const queues = (await new Source(redis).choose([prefix].flat(), names)).queues.filter(({ record }) => record.concurrency !== undefined);
  const target = new Target(backend);
  try {
    for (const { name, move, record } of queues.filter(({ record }) => record.target && !force)) {
      if (record.target !== target.address) throw new Error(`${name} was copied to ${record.target}; name that with --url and --namespace`);
      const labels = (await target.call(name, 'describe')).settings?.labels ?? {};
      const advice = 'Only if it has neither run nor got a job since the copy, obliterate it there; otherwise going back repeats or loses that work.';
      if (LABEL + move in labels) throw new Error(`Steadfast still has the queue ${name}, so its jobs would run on both sides. ${advice}`);
    }
  } finally {
    await target.close();
  }
  for (const queue of queues) await queue.undo();
  return queues.map(({ name }) => name);
}

/**
 * Lets producers add jobs to Redis again, and returns the names of the queues that were closed.
 * @param {Pick<Options, 'redis' | 'prefix'>} options
 * @param {string[]} names
 */
async function reopen({ redis, prefix = 'bull' }, names) {
  const { queues } = await new Source(redis).choose([prefix].flat(), names);
  const wereClosed = await Promise.all(queues.map((queue) => queue.reopen()));
  return queues.filter((_, index) => wereClosed[index]).map(({ name }) => name);
}

module.exports = { move, reopen, undo };
