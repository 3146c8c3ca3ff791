'use strict';
// Flows that do not fit into one call, or have queues with several tags (docs/reference/job-protocol.md#large-flows).
const { randomUUID } = require('node:crypto');
const clock = require('./clock');

/** One call adds a flow up to this size. A larger one would delay other callers. */
const AT_ONCE = { count: 1000, length: 1 << 20, queues: 100 };
/** A part takes no further job beyond this size. */
const PART = { count: 200, length: 256 << 10 };
/** How many parts are on their way at a time. */
const PARTS_UNDER_WAY = 4;
const POLL_MS = { first: 2, max: 100 };

/**
 * @typedef {{ queue: string, id: string }} JobKey
 * @typedef {{ queue: string, id?: string, parent?: JobKey, json: string }} FlowJob `json` is a `NewJob` with its `queue`.
 * @typedef {{ job?: JobKey, refusal: { code: string, message: string } }} RefusedJob
 * @typedef {{ exists: boolean, isDone: boolean, refused: RefusedJob[], ids: { index: number, id: string }[] }} FlowState
 * @typedef {{ call(operation: string, args: object | string, queue?: string): Promise<any> }} Backend
 */

/** @param {string} queue */
const tagOf = (queue) => /\{[^}]*\}/.exec(queue)?.[0] ?? '{}';

/** @param {{ queue: string, id?: string }} job */
const nameOf = ({ queue, id }) => `${queue.length} ${queue} ${id}`;

/** @param {FlowJob[]} jobs Whether `addMany` should get them. */
function fitsOneCall(jobs) {
  if (jobs.length > AT_ONCE.count) return false;
  const queues = new Set(jobs.flatMap(({ queue, parent }) => [queue, parent?.queue ?? queue]));
  const length = jobs.reduce((sum, { json }) => sum + json.length, 0);
  return length <= AT_ONCE.length && queues.size <= AT_ONCE.queues && new Set([...queues].map(tagOf)).size === 1;
}

/**
 * Parts whose jobs have one tag. Parents still come before their children.
 * @param {FlowJob[]} jobs
 */
function partsOf(jobs) {
  /** @type {Map<string, number>} How often the tag changes on the way from a root to each job. */
  const depths = new Map();
  /** @type {Map<string, { jobs: FlowJob[], length: number }[]>[]} By depth and tag. */
  const levels = [];
  for (const job of jobs) {
    const [tag, above] = [tagOf(job.queue), job.parent && depths.get(nameOf(job.parent))];
    const depth = job.parent && above !== undefined ? above + Number(tag !== tagOf(job.parent.queue)) : 0;
    depths.set(nameOf(job), depth);
    const level = (levels[depth] ??= new Map());
    const parts = level.get(tag) ?? [];
    level.set(tag, parts);
    let part = parts.at(-1);
    if (!part || part.jobs.length === PART.count || part.length + job.json.length > PART.length) parts.push((part = { jobs: [], length: 0 }));
    part.jobs.push(job);
    part.length += job.json.length;
  }
  return levels.flatMap((level) => [...level.values()].flat()).map((part) => part.jobs);
}

/**
 * Waits until the server has added or removed a flow.
 * @param {Backend} backend
 * @param {string} id
 * @param {string} [queue]
 * @returns {Promise<FlowState>}
 */
async function endOf(backend, id, queue) {
  for (let pauseMs = POLL_MS.first; ; pauseMs = Math.min(pauseMs * 1.5, POLL_MS.max)) {
    await new Promise((resolve) => clock.setTimeout(resolve, pauseMs));
    // The flow is durable already. A refusal would make the caller add it again.
    const state = await backend.call('flow', { id }, queue).catch((error) => (error.code === 'quota' ? { exists: true } : Promise.reject(error)));
    if (state.isDone) return state;
    if (!state.exists) throw new Error(`the flow ${id} has ended more than an hour ago, so its outcome is no longer known`);
  }
}

/**
 * Adds jobs in parts: all of them, or none if this process ends before the last call. A parent comes before its children.
 * @param {Backend} backend
 * @param {FlowJob[]} jobs
 * @returns {Promise<{ ids: (string | undefined)[], refused: RefusedJob[] }>}
 */
async function addStaged(backend, jobs) {
  const [id, parts, { queue }] = [randomUUID(), partsOf(jobs), jobs[0]];
  const unsent = parts.entries();
  const stage = async () => {
    for (const [index, part] of unsent) {
      await backend.call('stageFlow', `{"id":"${id}","part":${index},"jobs":[${part.map(({ json }) => json).join(',')}]}`, queue);
    }
  };
  await Promise.all(Array.from({ length: PARTS_UNDER_WAY }, stage));
  await backend.call('addFlow', { id, parts: parts.length }, queue);
  const { ids, refused } = await endOf(backend, id, queue);
  const staged = parts.flat();
  const given = new Map(ids.map(({ index, id }) => [staged[index], id]));
  return { ids: jobs.map((job) => given.get(job) ?? job.id), refused };
}

/**
 * The jobs that cannot be added because a parent outside of the flow is missing, each with the job that names this parent.
 * The server only finds that out when other parts are added already, and refuses no job whose parent has another tag.
 * @param {Backend} backend
 * @param {FlowJob[]} jobs
 */
async function orphansOf(backend, jobs) {
  const inside = new Set(jobs.map(nameOf));
  const outside = new Map(jobs.flatMap(({ parent }) => (parent && !inside.has(nameOf(parent)) ? [[nameOf(parent), parent]] : [])));
  /** @type {Map<string, FlowJob | undefined>} */
  const missing = new Map();
  const check = async (/** @type {JobKey} */ parent) => {
    if ((await backend.call('get', { ids: [parent.id] }, parent.queue)).jobs.length === 0) missing.set(nameOf(parent), undefined);
  };
  await Promise.all([...outside.values()].map(check));
  /** @type {Map<FlowJob, FlowJob>} */
  const orphans = new Map();
  for (const job of missing.size > 0 ? jobs : []) {
    if (!job.parent || !missing.has(nameOf(job.parent))) continue;
    const root = missing.get(nameOf(job.parent)) ?? job;
    missing.set(nameOf(job), root);
    orphans.set(job, root);
  }
  return orphans;
}

module.exports = { addStaged, endOf, fitsOneCall, nameOf, orphansOf, tagOf };
