'use strict';
// How a test waits, and when it may begin again.
const { setTimeout: sleep } = require('node:timers/promises');

/** This is long enough for a busy machine. */
const TIMEOUT_MS = 90_000;
const SCALES = [1, 3, 6];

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

module.exports = { MissedWindow, TIMEOUT_MS, until, withTimeWindow };
