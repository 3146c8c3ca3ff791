'use strict';
// How a test waits, and when it may begin again.
const { setTimeout: sleep } = require('node:timers/promises');

/** This is long enough for a busy machine. */
const TIMEOUT_MS = 90_000;
const SCALES = [1, 3, 6];
const PROBE_INTERVAL_MS = 50;

/** Returns the first truthy value of `condition`. An error of the condition ends the wait. It works while `Date` is faked. */
async function until(condition, what = String(condition), timeoutMs = TIMEOUT_MS) {
  const start = performance.now();
  for (;;) {
    const waited = performance.now() - start;
    const value = await condition();
    if (value) return value;
    if (waited >= timeoutMs) throw new Error(`timed out waiting for ${what}`);
    // The slower the machine is, the less often it is asked.
    await sleep(Math.min(10 + waited / 8, 500));
  }
}

/** A test throws this if its own clock shows that it was too slow to set up its situation. It must do so before it judges the product. */
class MissedWindow extends Error {}

/** Calls `probe`, a cheap call to another process, again and again. The time between two answers is a stall of one of the two processes. */
class StallMeter {
  #answers = [performance.now()];
  #hasStopped = false;
  #probing;

  constructor(probe) {
    this.#probing = this.#run(probe);
  }

  async #run(probe) {
    while (!this.#hasStopped) {
      await probe();
      this.#answers.push(performance.now());
      await sleep(PROBE_INTERVAL_MS);
    }
  }

  stop() {
    this.#hasStopped = true;
    return this.#probing;
  }

  /** The milliseconds of the longest stall after `since`, which is a value of `performance.now()`. A stall that goes on counts. */
  longest(since = 0) {
    const ends = [...this.#answers.slice(1), performance.now()];
    return Math.round(Math.max(...ends.map((end, index) => end - Math.max(since, this.#answers[index]))));
  }

  /** The error for work of the product that began at `since` and is late. It is a missed window only after a stall of `stallMs`. */
  errorForLate(what, since, stallMs) {
    const longest = this.longest(since);
    if (longest >= stallMs) return new MissedWindow(`${what}, after a stall of ${longest} ms`);
    return new Error(`${what}, and no stall of the machine explains that: the longest took ${longest} ms, not ${Math.ceil(stallMs)} ms`);
  }
}

/** Begins `test` again after a `MissedWindow`, and after no other error. The test gets a growing factor for its time windows. */
async function withTimeWindow(name, test) {
  for (const scale of SCALES) {
    try {
      return await test(scale);
    } catch (error) {
      if (!(error instanceof MissedWindow) || scale === SCALES.at(-1)) throw error;
      console.log(`REPEATED ${name}: ${error.message}`);
    }
  }
}

module.exports = { MissedWindow, StallMeter, TIMEOUT_MS, until, withTimeWindow };
