'use strict';
// BullMQ's `IQueueBackend`. This part adds jobs and changes queues. It extends the parts in worker.js, getters.js and base.js.
const { COUNT_MAX, limitsOf, newJob, queueOf, rateLimitOf, rulesOf, text, whole, wholeIfSet, withJson } = require('./convert');
const { asBullMq } = require('./errors');
const { STATES, stateOf } = require('./getters');
const { WorkerBackend } = require('./worker');

/** `addBulk` sends so many jobs with one call, unless they have so many characters. Larger calls would delay other callers. */
const BULK = { count: 100, length: 256 << 10 };
const SETTINGS = { concurrency: 'concurrency', max: 'rateLimit', duration: 'rateLimit', 'opts.maxLenEvents': 'eventsMax' };

const PARENT_ERRORS = [-5, -7];

/** The entries of each flow. A parent comes before its children. */
function treesOf(entries) {
  const [trees, treeOf] = [[], new Map()];
  for (const entry of entries) {
    const tree = treeOf.get(entry.jobData.parentKey) ?? trees[trees.push([]) - 1];
    tree.push(entry);
    treeOf.set(`${entry.prefix}:${entry.queueName}:${entry.jobId}`, tree);
  }
  return trees;
}

class Backend extends WorkerBackend {
  async addJob(job, id, { parentKey } = {}) {
    return (await this.call('add', newJob(job, id)).catch(asBullMq('addJob', { parentKey }))).id;
  }

  async addJobs(entries, onAdded) {
    const parts = [];
    entries.forEach(({ job, jobId }, index) => {
      const json = newJob(job, jobId);
      const last = parts.at(-1);
      const fits = last && last.jobs.length < BULK.count && last.length + json.length <= BULK.length;
      const part = fits ? last : parts[parts.push({ jobs: [], length: 0, first: index }) - 1];
      part.jobs.push(json);
      part.length += json.length;
      part.parentKey ??= job.parentKey;
    });
    const add = async ({ jobs, first, parentKey }) => {
      const ids = await this.#addMany(jobs, this.queue, parentKey);
      ids.forEach((id, index) => onAdded?.(first + index, id));
      return ids;
    };
    return (await Promise.all(parts.map(add))).flat();
  }

  async addFlow(entries) {
    const trees = treesOf(entries);
    try {
      return entries.length === 0 ? [] : (await this.#addTrees(entries)).map((id) => [null, id]);
    } catch (error) {
      if (trees.length === 1 || !PARENT_ERRORS.includes(error.code)) throw error;
    }
    // `addBulk` only leaves out the flows whose parents are wrong.
    const results = new Map();
    for (const tree of trees) {
      const added = await this.#addTrees(tree).catch((error) => (PARENT_ERRORS.includes(error.code) ? error : Promise.reject(error)));
      if (added instanceof Error) this.report(added);
      tree.forEach((entry, index) => results.set(entry, added instanceof Error ? [added, null] : [null, added[index]]));
    }
    return entries.map((entry) => results.get(entry));
  }

  #addTrees(entries) {
    const queue = ({ prefix, queueName }) => queueOf(`${prefix}:${queueName}`);
    const job = (entry) => newJob(entry.jobData, entry.jobId, { queue: queue(entry), waitsForChildren: entry.parentKeyOpts.addToWaitingChildren });
    return this.#addMany(entries.map(job), queue(entries[0]), entries[0].jobData.parentKey);
  }

  async #addMany(jobs, queue, parentKey) {
    return (await this.call('addMany', `{"jobs":[${jobs.join(',')}]}`, queue).catch(asBullMq('addJob', { parentKey }))).ids;
  }

  async addJobScheduler(id, nextMillis, data, options, { name, every, pattern, tz, offset, startDate, endDate, limit }, nextOptions) {
    const times = { everyMs: whole(every) || undefined, pattern: pattern || undefined, timeZone: tz || undefined };
    const span = { startAt: wholeIfSet(startDate), endAt: wholeIfSet(endDate), limit: wholeIfSet(limit) };
    const next = { nextAt: pattern ? whole(nextMillis) : undefined, nextOptions };
    const job = withJson({ ...rulesOf(options), name: text(name) }, 'data', data);
    const args = withJson({ id: text(id), ...times, offsetMs: wholeIfSet(offset), ...span, ...next }, 'job', job);
    const scheduled = await this.call('upsertScheduler', args).catch(asBullMq('addJobScheduler'));
    return [scheduled.id, scheduled.delayMs];
  }

  async updateJobSchedulerNextMillis(id, nextMillis, data, options, jobId) {
    return (await this.call('advanceScheduler', { id, jobId, nextAt: wholeIfSet(nextMillis), options })).id ?? null;
  }

  /** 0 means that it has existed. */
  async removeJobScheduler(id) {
    return 1 - (await this.call('removeScheduler', { id: text(id) })).count;
  }

  /** A change of one job. `about` has what BullMQ's errors say besides its id. */
  #change(operation, command, id, fields, about) {
    return this.call(operation, { id: text(id), ...fields }).catch(asBullMq(command, { id, ...about }));
  }

  async promote(id) {
    await this.#change('promote', 'promote', id, {}, { state: 'delayed' });
  }

  async changeDelay(id, delay) {
    await this.#change('changeDelay', 'changeDelay', id, { delayMs: whole(delay) }, { state: 'delayed' });
  }

  async changePriority(id, priority, lifo) {
    await this.#change('changePriority', 'changePriority', id, { priority: whole(priority, COUNT_MAX), lifo: !!lifo });
  }

  async retryFinishedJob({ id }, state, { resetAttemptsMade, resetAttemptsStarted } = {}) {
    const fields = { state, resetAttemptsMade: !!resetAttemptsMade, resetAttemptsStarted: !!resetAttemptsStarted };
    await this.#change('retry', 'reprocessJob', id, fields, { state });
  }

  async updateData({ id }, data) {
    await this.#change('changeData', 'updateData', id, { data });
  }

  async updateProgress(id, progress) {
    await this.#change('progress', 'updateProgress', id, { progress });
  }

  async addLog(id, line, keep) {
    return (await this.#change('log', 'addLog', id, { line: text(line), keep: whole(keep) })).count;
  }

  async clearLogs(id, keep) {
    await this.call('clearLogs', { id: text(id), keep: whole(keep) });
  }

  /** 0 means that a worker has the job, or one of its children. */
  async remove(id, removeChildren) {
    const locked = (error) => (error.code === 'locked' ? 0 : Promise.reject(error));
    return this.#change('remove', 'removeJob', id, { keepChildren: !removeChildren }).then(() => 1, locked);
  }

  async removeUnprocessedChildren(id) {
    await this.call('removeChildren', { id: text(id) });
  }

  async removeChildDependency(id, parentKey) {
    return (await this.#change('detach', 'removeChildDependency', id, {}, { parentKey })).count > 0;
  }

  async removeDeduplicationKey(id, jobId) {
    return (await this.call('endDeduplication', { id: text(id), jobId })).count;
  }

  deleteDeduplicationKey(id) {
    return this.removeDeduplicationKey(id);
  }

  /** Follows the cursors to the end, and returns the ids of all pages. */
  async #all(operation, args) {
    const ids = [];
    for await (const page of this.pages(operation, args)) ids.push(...page.ids);
    return ids;
  }

  async pause(pause) {
    await this.call(pause ? 'pause' : 'resume');
  }

  async drain(delayed) {
    await this.#all('drain', { delayed: !!delayed });
  }

  async cleanJobsByState(type, before, limit) {
    const state = stateOf(type);
    return STATES.includes(state) ? this.#all('clean', { state, before: whole(before), limit: whole(limit) }) : [];
  }

  // The next three return 0, which tells BullMQ that nothing is left.

  async retryFinishedJobs(state = 'failed', count, before) {
    await this.#all('retryAll', { state, before: wholeIfSet(before) });
    return 0;
  }

  async promoteJobs() {
    await this.#all('promoteAll');
    return 0;
  }

  async obliterate({ force }) {
    await this.#all('obliterate', { force: !!force }).catch(asBullMq('obliterate'));
    return 0;
  }

  // The next two repair what can only go wrong in Redis.

  async removeOrphanedJobs() {
    return 0;
  }

  async removeDeprecatedPriorityKey() {
    return 0;
  }

  async setQueueMeta({ concurrency, max, duration, 'opts.maxLenEvents': eventsMax, ...rest }) {
    const labels = Object.fromEntries(Object.entries(rest).map(([name, value]) => [name, text(value)]));
    const rateLimit = max === undefined ? undefined : rateLimitOf({ max, duration });
    await this.call('configure', { set: { concurrency: wholeIfSet(concurrency), rateLimit, eventsMax: wholeIfSet(eventsMax), labels } });
    return 1;
  }

  async removeQueueMetaFields(fields) {
    await this.call('configure', { unset: fields.map((field) => SETTINGS[field] ?? field) });
    return fields.length;
  }

  async setRateLimit(durationMs) {
    await this.call('holdBack', { durationMs: whole(durationMs) });
  }

  async removeRateLimitKey() {
    return (await this.call('holdBack')).count;
  }

  async configureGroup(id, { paused = false, ...limits }) {
    await this.call('configureGroup', { id: text(id), paused, limits: Object.keys(limits).length > 0 ? limitsOf(limits) : undefined });
  }

  async rateLimitGroup(id, durationMs) {
    await this.call('holdBack', { group: text(id), durationMs: whole(durationMs) });
  }

  async publishEvent({ event, ...data }) {
    return (await this.call('publish', { event: text(event), data })).lastId;
  }

  async trimEvents(keep) {
    let count = 0;
    for (let page; page?.cursor !== undefined || !page; count += page.count) page = await this.call('trimEvents', { keep: whole(keep) });
    return count;
  }
}

module.exports = { Backend };
