'use strict';
// Makes the sequence of a seed. A step has its place `at`, its operation `op`, and the arguments for that (see operations.js).
const { PROFILES, profileOf } = require('./profiles');
const { Random } = require('./random');
const { HOUR, START } = require('./time');

const LENGTH = 30;
const ON_FAILURE = ['failParentOnFailure', 'continueParentOnFailure', 'ignoreDependencyOnFailure', 'removeDependencyOnFailure'];
const LISTED = ['waiting', 'prioritized', 'delayed', 'completed', 'failed'];
/** With the real clock, no time of a scheduler may depend on the moment of its upsert. */
const FAR = Date.UTC(2200, 0, 1);

/** Those without real workers cost less, and have two turns. */
const TURNS = Object.entries(PROFILES).flatMap(([name, { concurrency }]) => (concurrency ? [name] : [name, name]));

class Generator {
  #ids = 0;

  constructor(seed, profile) {
    this.random = new Random(seed);
    this.profile = profile;
    // Priorities, and deduplicated jobs without ids, soon lead to a listed difference, which ends the sequence.
    this.ownIdChance = this.random.chance(0.8) ? 1 : 0.5;
    this.priorityChance = this.random.chance(0.3) ? 0.3 : 0;
  }

  #queue() {
    return this.random.pick(this.profile.queues[0], ...this.profile.queues);
  }

  #newId() {
    return `n${this.#ids++}`;
  }

  #retention() {
    // Which job is the oldest would depend on whether two real milliseconds are the same.
    return this.profile.hasRealClock ? true : this.random.pick(true, 1, 2, { age: 1800 }, { count: 1, age: 7200 });
  }

  #template() {
    const { random } = this;
    const backoff = random.maybe(0.5, { backoff: random.pick(HOUR, { type: 'exponential', delay: HOUR }) });
    return {
      ...random.maybe(this.priorityChance, { priority: random.pick(1, 2, 5) }),
      ...random.maybe(0.3, { attempts: random.pick(2, 3), ...backoff }),
      ...random.maybe(0.12, { removeOnComplete: this.#retention() }),
      ...random.maybe(0.12, { removeOnFail: this.#retention() }),
    };
  }

  #options() {
    const { random } = this;
    const id = random.maybe(0.25, { jobId: random.pick('x', 'y', 'z') });
    return { ...this.#template(), ...random.maybe(0.2, { delay: random.pick(HOUR, 2 * HOUR) }), ...random.maybe(0.1, { lifo: true }), ...id };
  }

  #onFailure() {
    return this.random.maybe(0.6, { [this.random.pick(...ON_FAILURE)]: true });
  }

  /** `oldIds` are those of earlier flows, and each is used once at most. */
  #node(depth, oldIds) {
    const { random } = this;
    const jobId = (random.chance(0.04) && oldIds.splice(random.below(oldIds.length), 1)[0]) || this.#newId();
    const count = depth === 0 || (depth === 1 && random.chance(0.25)) ? random.pick(1, 2, 2) : 0;
    const children = Array.from({ length: count }, () => this.#node(depth + 1, oldIds));
    return { queueName: this.#queue(), opts: { ...this.#options(), jobId, ...(depth > 0 && this.#onFailure()) }, ...(count > 0 && { children }) };
  }

  #deduplication() {
    const { random } = this;
    const flags = { extend: 0.2, replace: 0.3, reschedule: 0.15, keepLastIfActive: 0.3 };
    const set = Object.entries(flags).map(([flag, probability]) => random.maybe(probability, { [flag]: true }));
    return Object.assign({ id: random.pick('d', 'd', 'e') }, random.maybe(0.3, { ttl: 10 * HOUR }), ...set);
  }

  #repeat() {
    const { random } = this;
    const times = random.pick({ every: HOUR }, { every: HOUR }, { every: 2 * HOUR }, { pattern: '0 * * * *' }, { pattern: '0 * * * *' }, { pattern: '30 */2 * * *' });
    const span = { ...random.maybe(0.1, { endDate: START + 4 * HOUR }), ...random.maybe(0.1, { startDate: START + 3 * HOUR }) };
    return { ...times, ...random.maybe(0.15, { limit: 2 }), ...(this.profile.hasRealClock ? { startDate: FAR } : span) };
  }

  #arguments(op) {
    const { random } = this;
    const isByHand = !this.profile.concurrency;
    const makers = {
      add: () => ({ opts: this.#options() }),
      addBulk: () => ({ all: [this.#options(), this.#options()] }),
      addOnce: () => ({ opts: { ...random.maybe(this.ownIdChance, { jobId: this.#newId() }), ...this.#options(), ...random.maybe(0.25, { delay: HOUR }), deduplication: this.#deduplication() } }),
      addChild: () => ({ opts: { ...this.#template(), ...this.#onFailure() } }),
      flow: () => ({ tree: this.#node(0, Array.from({ length: this.#ids }, (_, index) => `n${index}`)) }),
      complete: () => random.maybe(isByHand ? 0.3 : 0, { fetchNext: true }),
      fail: () => ({ ...random.maybe(isByHand ? 0.3 : 0, { fetchNext: true }), ...random.maybe(0.15, { forGood: true }) }),
      remove: () => random.maybe(0.2, { keepChildren: true }),
      retry: () => random.maybe(0.2, { resetAttemptsMade: true }),
      changeDelay: () => ({ delay: random.pick(0, HOUR) }),
      changePriority: () => ({ priority: random.pick(0, 1, 3), ...random.maybe(0.3, { lifo: true }) }),
      drain: () => random.maybe(0.5, { delayed: true }),
      clean: () => ({ state: random.pick(...LISTED, 'active'), ...(!this.profile.hasRealClock && { ...random.maybe(0.3, { grace: HOUR }), ...random.maybe(0.3, { limit: 1 }) }) }),
      retryJobs: () => ({ state: random.pick('failed', 'failed', 'completed') }),
      obliterate: () => random.maybe(0.6, { force: true }),
      endDeduplication: () => ({ id: random.pick('d', 'e') }),
      upsert: () => ({ id: random.pick('s', 's', 't'), repeat: this.#repeat(), opts: this.#template() }),
      removeScheduler: () => ({ id: random.pick('s', 't') }),
      limitConcurrency: () => ({ max: random.pick(0, 1, 2) }),
      limitRate: () => ({ max: random.pick(0, 1, 2, 3) }),
      read: () => ({ state: random.pick(...LISTED), range: random.pick([0, -1], [0, 0], [1, 2], [-2, -1], [1, -2], [2, 1]), asc: random.chance(0.5) }),
    };
    return makers[op]?.();
  }

  step(at) {
    const op = this.random.weighted(this.profile.weights);
    return { at, op, queue: this.#queue(), job: this.random.below(6), ...this.#arguments(op) };
  }
}

/** Without a profile, the seeds go through all of them in turn. */
function generate(seed, profile = TURNS[seed % TURNS.length]) {
  const generator = new Generator(seed, profileOf(profile));
  return { seed, profile, steps: Array.from({ length: LENGTH }, (_, at) => generator.step(at)) };
}

module.exports = { LENGTH, TURNS, generate };
