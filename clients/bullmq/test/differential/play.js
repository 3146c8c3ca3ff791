'use strict';
// Plays sequences on both backends, many side by side, and compares after each step.
const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { compare, looksSame } = require('./compare');
const { LENGTH } = require('./generate');
const { OPERATIONS, targetOf } = require('./operations');
const { profileOf } = require('./profiles');
const { PATIENCE_MS, Side } = require('./side');
const { jobsIn } = require('./snapshot');
const { timeOf } = require('./time');

/** The events of these operations do not say all that they change. */
const SUBTLE = ['drain', 'clean', 'obliterate', 'upsert', 'endDeduplication', 'changePriority', 'stall', 'crash', 'retryJobs', 'promoteJobs'];

class Match {
  /** `known` has the names of the listed differences that have shown. `fault` is the first other one. */
  outcome = { compared: 0, known: [], fault: undefined };
  #hasEnded = false;
  #before = [];
  #unchecked;
  #history = [];

  constructor(backends, { profile, steps }, { isThorough, patienceMs }) {
    const prefix = `d-${randomUUID()}`;
    this.steps = steps;
    this.isThorough = isThorough;
    this.profile = profileOf(profile);
    this.sides = [backends.redis, backends.steadfast].map((backend) => new Side(backend, this.profile, prefix));
    // Queues with different tags hear of each other a little later.
    this.patienceMs = this.profile.hasTags ? patienceMs : 0;
  }

  async play(at) {
    const step = this.steps.find((step) => step.at === at);
    const target = step && OPERATIONS[step.op].target && targetOf(step, this.#before);
    if (this.#hasEnded || !step || (OPERATIONS[step.op].target && !target)) return;
    await Promise.all(this.sides.map((side) => side.perform(step, target)));
    const moment = { step, target, before: this.#before, history: [...this.#history], profile: this.profile };
    this.#history.push(step);
    this.outcome.compared++;
    this.#unchecked = moment;
    if (this.isThorough || !(await this.#glance(moment))) await this.check();
  }

  async #glance(moment) {
    const redis = await this.sides[0].list();
    this.#before = jobsIn(redis.lists);
    return looksSame({ ...moment, redis, steadfast: await this.sides[1].glance(redis, SUBTLE.includes(moment.step.op)) });
  }

  /** Compares everything, unless that has been done after the last step. */
  async check() {
    const moment = this.#unchecked;
    if (!moment) return;
    const [redis, steadfast] = await Promise.all(this.sides.map((side) => side.observe()));
    const { known, unknown } = await this.#compare({ ...moment, redis, steadfast });
    [this.#before, this.#unchecked] = [jobsIn(redis.lists), undefined];
    this.outcome.known.push(...known.map(({ name }) => name));
    if (unknown.length > 0) this.outcome.fault = { at: moment.step.at, op: moment.step.op, target: moment.target, mismatches: unknown };
    this.#hasEnded = unknown.length > 0 || known.some(({ passes }) => !passes);
  }

  async #compare(moment) {
    const end = performance.now() + this.patienceMs;
    for (let pauseMs = 5; ; pauseMs = Math.min(2 * pauseMs, 1000)) {
      const compared = compare(moment);
      if (compared.unknown.length === 0 || performance.now() >= end) return compared;
      await sleep(pauseMs);
      moment.steadfast = await this.sides[1].observe();
    }
  }
}

async function withFakeClock(matches) {
  const realNow = Date.now;
  try {
    for (let at = 0; at < LENGTH; at++) {
      const now = timeOf(at);
      Date.now = () => now;
      await Promise.all(matches.map((match) => match.play(at)));
    }
    await Promise.all(matches.map((match) => match.check()));
  } finally {
    Date.now = realNow;
  }
}

function withRealClock(matches) {
  const playAll = async (match) => {
    for (let at = 0; at < LENGTH; at++) await match.play(at);
    await match.check();
  };
  return Promise.all(matches.map(playAll));
}

/**
 * The outcome of each sequence. Only one call may be under way in a process, because it has only one clock.
 *
 * Unless it `isThorough`, it compares the result and the events after each step, and everything only when those differ and at
 * the end. It may then blame a later step for a listed difference.
 */
async function play(backends, sequences, { isThorough = true, patienceMs = PATIENCE_MS } = {}) {
  const outcomes = new Map();
  for (const [isReal, run] of [[false, withFakeClock], [true, withRealClock]]) {
    const own = sequences.filter(({ profile }) => isReal === profileOf(profile).hasRealClock);
    const matches = own.map((sequence) => new Match(backends, sequence, { isThorough, patienceMs }));
    const sides = matches.flatMap((match) => match.sides);
    try {
      await Promise.all(sides.map((side) => side.ready()));
      await run(matches);
    } finally {
      await Promise.all(sides.map((side) => side.close()));
    }
    own.forEach((sequence, index) => outcomes.set(sequence, matches[index].outcome));
  }
  await backends.redis.connection.flushall();
  return sequences.map((sequence) => outcomes.get(sequence));
}

module.exports = { play };
