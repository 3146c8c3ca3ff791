'use strict';
// BullMQ's `IQueueBackend`. This part adds jobs and changes queues. It extends the parts in worker.js, getters.js and base.js.
const { COUNT_MAX, limitsOf, newJob, priorityOf, queueOf, rateLimitOf, rulesOf, storable, text, whole, wholeIfSet, withJson } = require('./convert');
const { Refusal, asAddError, asBullMq } = require('./errors');
const { addStaged, endOf, fitsOneCall, nameOf, orphansOf, tagOf } = require('./flows');
const { STATES, stateOf } = require('./getters');
const { WorkerBackend } = require('./worker');

/** `addBulk` sends so many jobs with one call, unless they have so many characters. Larger calls would delay other callers. */
const BULK = { count: 100, length: 256 << 10 };
const SETTINGS = { concurrency: 'concurrency', max: 'rateLimit', duration: 'rateLimit', 'opts.maxLenEvents': 'eventsMax' };

/** The server tells the ids of so many jobs of a flow in parts. */
const STAGED_IDS_MAX = 1000;
const PARENT_ERRORS = [-5, -7];

const parentOf = ({ parent }) => (parent ? { queue: queueOf(parent.queueKey), id: text(parent.id) } : undefined);

/** A job as flows.js has it. */
const flowJob = (job, id, queue, more) => ({ queue, id: id ? text(id) : undefined, parent: parentOf(job), parentKey: job.parentKey, json: newJob(job, id, more) });

/** The jobs of each flow. A parent comes before its children. */
function treesOf(jobs) {
  const [trees, treeOf] = [[], new Map()];
  for (const job of jobs) {
    const tree = (job.parent && treeOf.get(nameOf(job.parent))) ?? trees[trees.push([]) - 1];
    tree.push(job);
    treeOf.set(nameOf(job), tree);
  }
  return trees;
}

class Backend extends WorkerBackend {
  /** The flows in parts that are being added. */
  #staging = new Set();

  async addJob(job, id, { parentKey } = {}) {
    if (this.#hasDistantParent(job)) return (await this.addJobs([{ job, jobId: id }]))[0];
    return (await this.call('add', newJob(job, id)).catch(asBullMq('addJob', { parentKey }))).id;
  }

  #hasDistantParent(job) {
    return job.parent && tagOf(parentOf(job).queue) !== tagOf(this.queue);
  }

  async addJobs(entries, onAdded) {
    const jobs = entries.map(({ job, jobId }) => flowJob(job, jobId, this.queue));
    if (entries.some(({ job }) => this.#hasDistantParent(job))) return this.#addDistantChildren(jobs, onAdded);
    const parts = [];
    jobs.forEach((job, index) => {
      const last = parts.at(-1);
      const fits = last && last.jobs.length < BULK.count && last.length + job.json.length <= BULK.length;
      const part = fits ? last : parts[parts.push({ jobs: [], length: 0, first: index }) - 1];
      part.jobs.push(job);
      part.length += job.json.length;
    });
    const add = async ({ jobs, first }) => {
      const ids = await this.#addMany(jobs);
      ids.forEach((id, index) => onAdded?.(first + index, id));
      return ids;
    };
    return (await Promise.all(parts.map(add))).flat();
  }

  async #addDistantChildren(jobs, onAdded) {
    const ids = [];
    while (ids.length < jobs.length) {
      for (const [error, id] of await this.#addInParts(jobs.slice(ids.length, ids.length + STAGED_IDS_MAX))) {
        if (error) throw error;
        onAdded?.(ids.length, id);
        ids.push(id);
      }
    }
    return ids;
  }

  async addFlow(entries) {
    const jobs = entries.map(({ jobData, jobId, prefix, queueName, parentKeyOpts }) => {
      const queue = queueOf(`${prefix}:${queueName}`);
      return flowJob(jobData, jobId, queue, { queue, waitsForChildren: parentKeyOpts.addToWaitingChildren });
    });
    if (jobs.length === 0) return [];
    const results = await (fitsOneCall(jobs) ? this.#addAtOnce(jobs) : this.#addInParts(jobs));
    // `addBulk` only leaves out the flows whose parents are wrong.
    const errors = new Set(results.flatMap(([error]) => error ?? []));
    const isBulk = errors.size > 0 && treesOf(jobs).length > 1;
    for (const error of errors) {
      if (!isBulk || !PARENT_ERRORS.includes(error.code)) throw error;
      this.report(error);
    }
    return results;
  }

  /** An error or an id for each job. */
  async #addAtOnce(jobs) {
    try {
      return (await this.#addMany(jobs)).map((id) => [null, id]);
    } catch (error) {
      if (!PARENT_ERRORS.includes(error.code)) throw error;
      const [trees, results] = [treesOf(jobs), new Map()];
      if (trees.length === 1) return jobs.map(() => [error, null]);
      for (const tree of trees) (await this.#addAtOnce(tree)).forEach((result, index) => results.set(tree[index], result));
      return jobs.map((job) => results.get(job));
    }
  }

  async #addMany(jobs) {
    const adding = this.call('addMany', `{"jobs":[${jobs.map(({ json }) => json).join(',')}]}`, jobs[0].queue);
    return (await adding.catch((error) => Promise.reject(asAddError(jobs)(error)))).ids;
  }

  /** As `#addAtOnce`. */
  #addInParts(jobs) {
    const adding = this.#stage(jobs).finally(() => this.#staging.delete(adding));
    this.#staging.add(adding);
    return adding;
  }

  async #stage(jobs) {
    const [orphans, results] = [await orphansOf(this, jobs), new Map()];
    for (const [job, root] of orphans) {
      results.set(job, results.get(root) ?? [asAddError([root])(new Refusal({ code: 'parent-not-found', message: '' })), null]);
    }
    const wanted = jobs.filter((job) => !orphans.has(job));
    const { ids, refused } = wanted.length > 0 ? await addStaged(this, wanted) : { ids: [], refused: [] };
    wanted.forEach((job, index) => results.set(job, [null, ids[index]]));
    for (const { job: key, refusal } of refused) {
      const job = key && wanted.findLast(({ queue, id = '' }) => queue === key.queue && id === key.id);
      if (!job) throw new Refusal(refusal);
      results.set(job, [asAddError([jobs[0], job])(new Refusal(refusal)), null]);
    }
    return jobs.map((job) => results.get(job));
  }

  async close(force) {
    if (!force && this.#staging.size > 0 && this.connection.isOpen) await Promise.allSettled(this.#staging);
    return super.close(force);
  }

  async addJobScheduler(id, nextMillis, data, options, { name, every, pattern, tz, offset, startDate, endDate, limit }, nextOptions) {
    const times = { everyMs: whole(every) || undefined, pattern: pattern || undefined, timeZone: tz || undefined };
    const span = { startAt: wholeIfSet(startDate), endAt: wholeIfSet(endDate), limit: wholeIfSet(limit) };
    const next = { nextAt: pattern ? whole(nextMillis) : undefined, nextOptions: storable(nextOptions) };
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
    await this.#change('changePriority', 'changePriority', id, { priority: priorityOf(priority), lifo: !!lifo });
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
    const removing = this.#change('remove', 'removeJob', id, { keepChildren: !removeChildren, inSteps: true });
    return removing.then((outcome) => this.#removed(outcome)).then(() => 1, locked);
  }

  async removeUnprocessedChildren(id) {
    await this.#removed(await this.call('removeChildren', { id: text(id) }));
  }

  /** The server removes a large flow in steps, and one with several tags, too. */
  async #removed({ flow }) {
    const [refused] = flow === undefined ? [] : (await endOf(this, flow)).refused;
    if (refused) throw new Refusal(refused.refusal);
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
    const set = { concurrency: wholeIfSet(concurrency), rateLimit, eventsMax: wholeIfSet(eventsMax), labels };
    await this.call('configure', { set, unset: max !== undefined && !rateLimit ? ['rateLimit'] : undefined });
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
