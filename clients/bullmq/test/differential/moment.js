'use strict';
// One step with what both sides show after it, and the questions that the listed differences ask about that.

const keyOf = ({ queue, id, jobId }) => `${queue}/${id ?? jobId}`;
const keyOfNode = ({ queueName, opts }) => `${queueName}/${opts.jobId}`;
const parentOf = (job) => job.parentKey?.split(':').slice(1).join('/');
const schedulerOf = (key) => /\/repeat:(\w+):/.exec(key)?.[1];
const timeOf = (key) => Number(key.split(':').at(-1));

class Moment {
  /** `before` has the queue, id and state of each job before the step, and `history` the earlier steps. */
  constructor({ step, target, profile, before, history, redis, steadfast }) {
    Object.assign(this, { step, target, profile, before, history, redis, steadfast });
  }

  is(...operations) {
    return operations.includes(this.step.op);
  }

  /** The keys of the jobs that had one of these states before the step. */
  were(...states) {
    return this.before.filter(({ state }) => states.includes(state)).map(keyOf);
  }

  /** The keys of the jobs that neither side has any longer. */
  gone() {
    return this.before.map(keyOf).filter((key) => !this.redis.jobs[key] && !this.steadfast.jobs[key]);
  }

  /** The keys of the jobs that have this event on one of these sides. */
  emitted(name, sides = [this.redis, this.steadfast]) {
    return sides.flatMap(({ events }) => events.filter(({ event }) => event === name)).map(keyOf);
  }

  /** The jobs, their parents, and so on. */
  withAncestors(keys) {
    const all = new Set(keys);
    for (const key of all) for (const { jobs } of [this.redis, this.steadfast]) if (jobs[key]?.parentKey) all.add(parentOf(jobs[key]));
    return [...all];
  }

  /** A scheduler and the jobs that it has added in this step. */
  scheduler(id) {
    return [`scheduler ${id}`, ...this.emitted('added').filter((key) => key.includes(`/repeat:${id}:`))];
  }

  /** If other jobs wait on one side, a worker that goes on in the same step takes others, with all that follows from that. */
  followers() {
    const taken = this.withAncestors(this.emitted('active'));
    const schedulers = taken.flatMap((key) => /\/repeat:(\w+):/.exec(key)?.[1] ?? []).flatMap((id) => this.scheduler(id));
    return this.profile.concurrency || this.step.fetchNext ? [...taken, ...schedulers, 'event drained', ...(this.step.fetchNext ? ['result'] : [])] : ['event drained'];
  }
}

module.exports = { Moment, keyOf, keyOfNode, parentOf, schedulerOf, timeOf };
