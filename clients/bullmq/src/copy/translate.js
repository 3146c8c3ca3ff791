'use strict';
// Turns what Redis has of a job into a job of the protocol (docs/reference/job-protocol.md).
const { Job } = require('bullmq');
const { rulesOf, text, whole } = require('../convert');
const { CannotCopy } = require('./findings');
const { hasEnded } = require('./redis-queue');

/** @typedef {import('./redis-queue').Stored} Stored */
/** @typedef {import('./findings').Findings} Findings */
/** @typedef {Record<string, any>} Fields The fields of a message of the protocol, or BullMQ's options. */

/** Redis has the time of a delayed job in the upper bits of its score. */
const SCORES_PER_MS = 0x1000;
const LOWEST_PRIORITY = 2 ** 21 - 1;
/** A job must fit into one call. These are numbers of bytes, lines and characters. */
const LOG_MAX = 1 << 20;
const LINES_MAX = 50_000;
const TRACES_MAX = 256 << 10;
const ERROR_MAX = 32 << 10;

/**
 * @param {string} what
 * @param {string | undefined} json
 * @returns {any}
 */
function parse(what, json) {
  try {
    return json ? JSON.parse(json) : undefined;
  } catch {
    throw new CannotCopy(`Redis has no JSON as ${what}`);
  }
}

/**
 * Data stays text, so that no number loses digits.
 * @param {string | undefined} json
 */
function dataOf(json) {
  parse('the data', json);
  return json || '{}';
}

/**
 * Options as BullMQ 6 has them.
 * @param {string | undefined} json
 * @returns {Fields}
 */
function optionsOf(json) {
  if (json && !(parse('the options', json) instanceof Object)) throw new CannotCopy('Redis has no object as the options');
  const { debounce, ...options } = /** @type {Fields} */ (Job.optsFromJSON(json));
  return { ...(debounce && { deduplication: debounce }), ...options };
}

/**
 * Without the options that were only for the moment of adding, or for the scheduler.
 * @param {Fields} options
 * @param {string[]} more
 * @returns {Fields}
 */
function lasting(options, ...more) {
  const dropped = ['repeat', 'prevMillis', 'repeatJobKey', 'deduplication', 'parent', ...more];
  return Object.fromEntries(Object.entries(options).filter(([name]) => !dropped.includes(name)));
}

/**
 * Tells of what works otherwise in BullMQ than in Bull, and returns the priority that BullMQ needs for the same order.
 * @param {Stored} job
 * @param {Fields} options
 * @param {Findings} findings
 */
function priorityOf({ queue, id, fields, state }, options, findings) {
  const priority = whole(Number(fields.priority ?? options.priority));
  if (queue.library === 'Bull' && options.timeout) findings.note(queue, 'only if you replace Bull: BullMQ has no option `timeout`, so the handler must end these jobs itself', id);
  if (queue.library === 'Bull' && options.backoff?.type === 'exponential') {
    findings.note(queue, "only if you replace Bull: an exponential backoff waits 1, 2, 4 times its delay in BullMQ, in place of Bull's 1, 3, 7", id);
  }
  const goesLast = priority > LOWEST_PRIORITY + 1 || (priority === 0 && queue.hasPrioritiesFirst && state === 'waiting');
  if (goesLast) findings.note(queue, `jobs get the priority ${LOWEST_PRIORITY}, so that they still run last`, id);
  return goesLast ? LOWEST_PRIORITY : priority;
}

/**
 * The last lines that fit.
 * @param {string[]} lines
 * @param {number} bytes
 */
function latest(lines, bytes) {
  return lines.slice(lines.findLastIndex((line) => (bytes -= Buffer.byteLength(JSON.stringify(line)) + 1) < 0) + 1);
}

/** @param {unknown} error */
const cut = (error) => (error === undefined ? undefined : text(String(error).slice(0, ERROR_MAX)));

/**
 * Libraries in other languages store some values as plain text.
 * @param {string | undefined} json
 * @returns {any}
 */
function valueOf(json) {
  try {
    return json === undefined ? undefined : JSON.parse(json);
  } catch {
    return json;
  }
}

/**
 * @param {Stored} job
 * @param {Findings} findings
 * @returns {Fields | undefined} Nothing for a job that nobody has touched.
 */
function historyOf(job, findings) {
  const { fields, logs = [] } = job;
  /** @param {string | undefined} field */
  const number = (field) => whole(Number(field)) || undefined;
  const [traces, kept] = [valueOf(fields.stacktrace), latest(logs.slice(-LINES_MAX), LOG_MAX)];
  if (kept.length < logs.length) findings.note(job.queue, 'only the end of a very long log is copied', job.id);
  // Bull does not count the attempt that has succeeded.
  const uncounted = job.queue.library === 'Bull' && job.state === 'completed' ? 1 : 0;
  const attemptsMade = whole(Number(fields.attemptsMade ?? fields.atm)) + uncounted || undefined;
  const history = {
    attemptsMade,
    attemptsStarted: number(fields.ats) ?? attemptsMade,
    stalledCount: number(fields.stc ?? fields.stalledCounter),
    startedAt: number(fields.processedOn),
    progress: valueOf(fields.progress) || undefined,
    error: cut(fields.failedReason),
    stackTraces: Array.isArray(traces) && traces.length > 0 ? latest(traces.map((trace) => cut(trace) ?? ''), TRACES_MAX) : undefined,
    deferredError: hasEnded(job) ? undefined : cut(fields.defa),
    logs: kept.length > 0 ? kept.map((line) => text(line)) : undefined,
    ...(hasEnded(job) && { state: job.state, finishedAt: number(fields.finishedOn ?? job.score) }),
    ...(job.state === 'completed' && { result: valueOf(fields.returnvalue) }),
  };
  return Object.values(history).some((value) => value !== undefined) ? history : undefined;
}

/** @param {Stored} job One that is delayed. */
const dueAtOf = ({ score }) => Math.floor(Number(score) / SCORES_PER_MS);

/**
 * When it was added, and for how long it is delayed from then. The delay of a parent counts from the end of its last child.
 * @param {Stored} job
 */
function timesOf(job) {
  const { fields, state } = job;
  const addedAt = whole(Number(fields.timestamp)) || Date.now();
  if (state === 'delayed') return { addedAt, delayMs: whole(dueAtOf(job) - addedAt) };
  return { addedAt, delayMs: state === 'waiting-children' ? whole(Number(fields.delay)) : 0 };
}

/**
 * A job of the protocol, without its id and its parent.
 * @param {Stored} job
 * @param {Findings} findings
 * @returns {{fields: Fields, data: string}}
 */
function translate(job, findings) {
  const stored = optionsOf(job.fields.opts);
  const { deid } = job.fields;
  const heldMs = Number(job.heldMs);
  const holds = heldMs > 0 || (heldMs === -1 && !hasEnded(job));
  const fields = {
    ...rulesOf({ ...lasting(stored), ...(holds && { deduplication: stored.deduplication }) }),
    ...timesOf(job),
    queue: job.queue.name,
    name: text(job.fields.name ?? ''),
    priority: priorityOf(job, stored, findings),
    // The jobs come in the order in which they would run, and Redis has let them pass.
    lifo: job.state === 'waiting' ? undefined : !!stored.lifo,
    groupSizeMax: undefined,
    deduplication: holds ? { id: text(deid), ttlMs: whole(heldMs) } : undefined,
    waitsForChildren: job.state === 'waiting-children',
    history: historyOf(job, findings),
  };
  return { fields, data: dataOf(job.fields.data) };
}

module.exports = { cut, dataOf, dueAtOf, lasting, optionsOf, parse, priorityOf, translate, valueOf };
