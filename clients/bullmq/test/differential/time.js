'use strict';
// The fake clock. A step's place in its sequence decides its time, so that many sequences can run side by side on one clock.

const HOUR = 3_600_000;
const START = Date.UTC(2021, 0, 1, 0, 7, 11);
/** Before every fifth step, the clock jumps by the next of these. */
const JUMPS = [HOUR / 2, HOUR, 3 * HOUR, HOUR / 2, HOUR];

function timeOf(at) {
  const jumps = Array.from({ length: Math.floor(at / 5) }, (_, index) => JUMPS[index % JUMPS.length]);
  return jumps.reduce((sum, jump) => sum + jump, START + 1000 * at);
}

module.exports = { HOUR, START, timeOf };
