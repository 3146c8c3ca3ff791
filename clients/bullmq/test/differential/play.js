'use strict';
// Plays sequences on both backends, many side by side, and compares after each step.
const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { compare } = require('./compare');
const { LENGTH } = require('./generate');
const { OPERATIONS, targetOf } = require('./operations');
const { profileOf } = require('./profiles');
const { PATIENCE_MS, Side } = require('./side');
const { jobsIn } = require('./snapshot');
const { timeOf } = require('./time');
const { fit, versionOf } = require('./versions');

class Match {
  /** `known` has the names of the listed differences that have shown. `fault` is the first other one. */
  outcome = { compared: 0, known: [], fault: undefined };
  #hasEnded = false;
  #before = [];
  #history = [];

  constructor(backends, { profile, steps }, patienceMs) {
    const prefix = `d-${randomUUID()}`;
    this.steps = fit(steps, backends.redis.library);
    this.profile = { ...profileOf(profile), ...versionOf(backends.redis.library) };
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
    await this.#check(moment);
  }

  async #check(moment) {
    const [redis, steadfast] = await Promise.all(this.sides.map((side) => side.observe()));
    const { known, unknown } = await this.#compare({ ...moment, redis, steadfast });
    this.#before = jobsIn(redis.lists);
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
  } finally {
    Date.now = realNow;
  }
}

function withRealClock(matches) {
  const playAll = async (match) => {
    for (let at = 0; at < LENGTH; at++) await match.play(at);
  };
  return Promise.all(matches.map(playAll));
}

/** The outcome of each sequence. Only one call may be under way in a process, because it has only one clock. */
async function play(backends, sequences, { patienceMs = PATIENCE_MS } = {}) {
  const outcomes = new Map();
  for (const [isReal, run] of [[false, withFakeClock], [true, withRealClock]]) {
    const own = sequences.filter(({ profile }) => isReal === profileOf(profile).hasRealClock);
    const matches = own.map((sequence) => new Match(backends, sequence, patienceMs));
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
