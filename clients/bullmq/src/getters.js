'use strict';
// The part of a backend that only reads.
const { Base } = require('./base');
const { eventFields, jobJson, keyOf, schedulerFields, text, whole } = require('./convert');
const { warnOfGap } = require('./errors');
const { numberOf, placeOf } = require('./cursors');
const { endless } = require('./patience');

const PAGE = 1000;
const WAIT_MAX_MS = 60_000;
const STATES = ['waiting', 'prioritized', 'delayed', 'waiting-children', 'active', 'completed', 'failed'];
const CHILD_STATES = { processed: 'completed', unprocessed: 'pending', ignored: 'ignored', failed: 'failed' };

const stateOf = (type) => (type === 'wait' ? 'waiting' : type);
const byKey = (children, value) => Object.fromEntries(children.map((child) => [keyOf(child), value(child)]));
const resultOf = (child) => child.result ?? null;
const errorOf = (child) => child.error ?? '';

/** A range as in Redis, with its end included, and negative positions from the end of the list. */
async function span(start, end, length) {
  const size = start < 0 || end < -1 ? await length() : 0;
  const skip = whole(start < 0 ? size + start : start);
  return { skip, count: end === -1 ? Infinity : Math.max(0, (end < 0 ? size + end : end) + 1 - skip) };
}

class Getters extends Base {
  /** The jobs that were asked for since the last call, which all share the next one. */
  #wanted;
  #position;
  #fruitlessId;

  /** A span of the items that an operation lists under `field`, and the cursor after them. */
  async #slice(operation, field, args, { skip, count, cursor } = { skip: 0, count: Infinity }) {
    const items = [];
    while (items.length < count) {
      const page = await this.call(operation, { ...args, cursor, skip: cursor ? 0 : skip, limit: Math.min(count - items.length, PAGE) });
      items.push(...page[field]);
      if (!(cursor = page.cursor)) break;
    }
    return { items, cursor };
  }

  async #list(...args) {
    return (await this.#slice(...args)).items;
  }

  /** A job as the protocol has it. */
  async job(id) {
    if (!this.#wanted || this.#wanted.ids.length === PAGE) {
      const wanted = (this.#wanted = { ids: [] });
      wanted.jobs = Promise.resolve().then(() => {
        if (this.#wanted === wanted) this.#wanted = undefined;
        return this.#jobs(wanted.ids);
      });
    }
    this.#wanted.ids.push(text(id));
    return (await this.#wanted.jobs).get(text(id));
  }

  async #jobs(ids) {
    const found = new Map();
    while (ids.length > 0) {
      const { jobs, rest } = await this.call('get', { ids });
      for (const job of jobs) found.set(job.id, job);
      ids = rest;
    }
    return found;
  }

  async getJobData(id) {
    const job = await this.job(id);
    return job && jobJson(structuredClone(job));
  }

  async getState(id) {
    return (await this.job(id))?.state ?? 'unknown';
  }

  async isJobInState(state, id) {
    if (![...STATES, 'wait', 'paused'].includes(state)) throw new Error(`Unknown job state: ${state}`);
    return (await this.getState(id)) === stateOf(state);
  }

  async isFinished(id, withValue = false) {
    if (!withValue) return this.#endOf(id, await this.job(id))[0];
    // `waitUntilFinished` asks so. It waits as long as its events do, and would leave a rejection unhandled.
    const found = this.connection.call(this.queue, 'get', JSON.stringify({ ids: [text(id)] }), false, endless());
    return found.then(({ jobs }) => this.#endOf(id, jobs[0]), (error) => [-1, error.message]);
  }

  #endOf(id, job) {
    const ends = { completed: [1, JSON.stringify(job?.result ?? null)], failed: [2, job?.error] };
    return job ? (ends[job.state] ?? [0]) : [-1, `Missing key for job ${this.toKey(id)}. isFinished`];
  }

  async getCounts(types, dueBefore) {
    if (dueBefore !== undefined) return [await this.#count({ dueBefore })];
    const { counts, schedulers } = await this.call('describe');
    const all = { ...counts, 'waiting-children': counts.waitingChildren, repeat: schedulers };
    return types.map((type) => all[stateOf(type)] ?? 0);
  }

  async #count(args) {
    let count = 0;
    for await (const page of this.pages('count', args)) count += page.count;
    return count;
  }

  getCountsPerPriority(priorities) {
    return Promise.all(priorities.map((priority) => this.#count({ priority })));
  }

  getRanges(types, start = 0, end = 1, asc = false) {
    const range = async (state) => {
      if (!STATES.includes(state)) return [];
      const wanted = await span(start, end, async () => (await this.getCounts([state]))[0]);
      const ids = (await this.#list('list', 'jobs', { state, reverse: !asc, idsOnly: true }, wanted)).map((job) => job.id);
      // BullMQ turns these two around, because they are lists in Redis.
      return asc && ['waiting', 'active'].includes(state) ? ids.reverse() : ids;
    };
    return Promise.all(types.map(stateOf).map(range));
  }

  async getJobLogs(id, start, end, asc) {
    const page = (skip, limit) => this.call('logs', { id: text(id), reverse: !asc, skip, limit });
    const wanted = await span(start, end, async () => (await page(0, 1)).count);
    const logs = [];
    for (;;) {
      const { lines, count } = await page(wanted.skip + logs.length, Math.min(wanted.count - logs.length, PAGE));
      logs.push(...lines.slice(0, wanted.count));
      if (lines.length === 0 || logs.length >= Math.min(wanted.count, count - wanted.skip)) return { logs, count };
    }
  }

  async getDeduplicationJobId(id) {
    return (await this.call('deduplication', { id: text(id) })).ids[0] ?? null;
  }

  #children(id, type, wanted) {
    return this.#list('children', 'children', { id: text(id), state: CHILD_STATES[type] }, wanted);
  }

  async getDependencyCounts(id, types) {
    const counts = (await this.job(id))?.children;
    return types.map((type) => counts?.[CHILD_STATES[type]] ?? 0);
  }

  async getProcessedChildrenValues(id) {
    return byKey(await this.#children(id, 'processed'), (child) => JSON.stringify(resultOf(child)));
  }

  async getIgnoredChildrenFailures(id) {
    return byKey(await this.#children(id, 'ignored'), errorOf);
  }

  /** Some children, and BullMQ's cursor for the next ones, or 0. */
  async #page(id, type, number, count) {
    const list = this.toKey(`${id}:${type}`);
    const read = (wanted) => this.#slice('children', 'children', { id: text(id), state: CHILD_STATES[type] }, wanted);
    const place = await placeOf(list, Number(number) || 0, async (skip) => (await read({ skip, count: 1 })).cursor);
    const { items, cursor } = await read({ ...place, count });
    const hasMore = cursor && (await read({ cursor, count: 1 })).items.length > 0;
    return [items, hasMore ? numberOf(list, place.skip + items.length, cursor) : 0];
  }

  async getDependencies(id, options = {}) {
    const named = Object.keys(CHILD_STATES).filter((type) => options[type]);
    const answer = {};
    const read = async (type) => {
      const [cursor, count] = options[type] ? [options[type].cursor ?? 0, options[type].count || 20] : [0, Infinity];
      const [page, next] = await this.#page(id, type, cursor, count);
      answer[type] = type === 'processed' ? byKey(page, resultOf) : type === 'ignored' ? byKey(page, errorOf) : page.map(keyOf);
      if (options[type]) answer[`next${type[0].toUpperCase()}${type.slice(1)}Cursor`] = next;
    };
    await Promise.all((named.length > 0 ? named : Object.keys(CHILD_STATES)).map(read));
    return answer;
  }

  /** `key` is that of a job's processed children, or of its pending ones. */
  async paginate(key, { start, end, fetchJobs }) {
    const [, id, kind] = key.slice(this.toKey('').length).match(/^(.*):(\w+)$/s);
    const type = kind === 'processed' ? kind : 'unprocessed';
    const [total] = await this.getDependencyCounts(id, [type]);
    const children = await this.#children(id, type, await span(start, end, () => total));
    const items = children.map((child) => ({ id: keyOf(child), ...(type === 'processed' && { v: resultOf(child) }) }));
    const read = async ({ queue, id }) => (await this.call('get', { ids: [id] }, queue)).jobs.map(jobJson);
    return { cursor: '0', items, total, jobs: fetchJobs ? (await Promise.all(children.map(read))).flat() : [] };
  }

  async getGroups() {
    const groups = [];
    for await (const page of this.pages('groups')) groups.push(...page.groups);
    return groups.map(({ id, waiting, active, paused }) => ({ id, waiting, active, paused }));
  }

  async getQueueMeta() {
    const { paused, settings = {} } = await this.call('describe');
    const { concurrency, rateLimit, eventsMax, labels } = settings;
    const limits = { concurrency, max: rateLimit?.max, duration: rateLimit?.durationMs, 'opts.maxLenEvents': eventsMax };
    const fields = Object.entries({ ...labels, ...limits, paused: paused ? 1 : undefined });
    return Object.fromEntries(fields.flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]])));
  }

  async getQueueMetaFields(fields) {
    const meta = await this.getQueueMeta();
    return fields.map((field) => meta[field] ?? null);
  }

  async getQueueMetaField(field) {
    return (await this.getQueueMetaFields([field]))[0];
  }

  async hasQueueMetaField(field) {
    return (await this.getQueueMetaField(field)) !== null;
  }

  async isMaxed() {
    const { counts, settings } = await this.call('describe');
    return counts.active >= (settings?.concurrency ?? Infinity);
  }

  /** Without a limit, it is like PTTL in Redis: -2 if there is no window. */
  async getRateLimitTtl(maxJobs) {
    const { windowCount, windowMs, settings } = await this.call('describe');
    const max = maxJobs || settings?.rateLimit?.max;
    return max ? (windowCount >= max ? windowMs : 0) : windowMs || -2;
  }

  async getMetrics(state, start = 0, end = -1) {
    const { count, closedAt, closedCount, minutes } = await this.call('metrics', { state });
    const wanted = await span(start, end, () => minutes.length);
    return [[count, closedAt, closedCount].map(String), minutes.slice(wanted.skip, wanted.skip + wanted.count).map(String), minutes.length];
  }

  async scheduler(id) {
    return (await this.call('schedulers', { id: text(id) })).schedulers[0];
  }

  async getJobScheduler(id) {
    const scheduler = await this.scheduler(id);
    return scheduler ? [Object.entries(schedulerFields(scheduler)).flat(), String(scheduler.nextAt)] : [null, null];
  }

  async isJobScheduler(id) {
    return (await this.scheduler(id)) !== undefined;
  }

  async getJobSchedulerData(id) {
    const scheduler = await this.scheduler(id);
    return scheduler ? schedulerFields(scheduler) : {};
  }

  async getJobSchedulersRange(start, end, asc) {
    const schedulers = await this.schedulers(start, end, asc);
    return schedulers.flatMap(({ id, nextAt }) => [id, String(nextAt)]);
  }

  /** A span of them, in the order of their next times. */
  async schedulers(start, end, asc) {
    const { skip, count } = await span(start, end, () => this.getJobSchedulersCount());
    if (count < Infinity) return this.#list('schedulers', 'schedulers', { reverse: !asc }, { skip, count });
    // A list of all must lack none, but the times may change between two pages. The ids stay.
    const all = (await this.#list('schedulers', 'schedulers', { byId: true })).sort((one, other) => one.nextAt - other.nextAt);
    return (asc ? all : all.reverse()).slice(skip);
  }

  async getJobSchedulersCount() {
    return (await this.call('describe')).schedulers;
  }

  /** BullMQ asks for `$` until its first event. No event may get lost between two such calls. */
  async readEvents(id, blockMs) {
    // BullMQ repeats its id after an answer without events. The server would report a gap after that id again and again.
    const after = id === '$' || id === this.#fruitlessId ? (this.#position ?? (await this.attended)?.lastId) : id;
    const { events, lastId, missed } = await this.listen(after, whole(blockMs, WAIT_MAX_MS) || WAIT_MAX_MS);
    // On Redis, a program that names an old event gets those that are left, without a word.
    if (missed && (id === '$' || this.#position !== undefined)) warnOfGap(this.name, missed, after);
    [this.#position, this.#fruitlessId] = [lastId, events.length === 0 ? id : undefined];
    return events.length === 0 ? null : [[this.toKey('events'), events.map((event) => [event.id, eventFields(event)])]];
  }
}

module.exports = { Getters, stateOf, STATES };
