'use strict';
// Tests of applications replace the clock and the timers. The connection must go on with the real ones.
const { setImmediate, setTimeout, clearTimeout, setInterval, clearInterval } = require('node:timers');

/** A wrapper around `Date.now` may round the time, or take it from another source. */
const DRIFT_MAX_MS = 20;

const realNow = Date.now;
/** The last `Date.now` that has told a wrong time. */
let fakeNow;

/** Whether a test has replaced `Date`. The server then takes the time of jobs from this process. */
function isFake() {
  // The marks of Sinon, Jest and Vitest, and of Node's own mock.
  if (Date.clock !== undefined || Date.isMock === true || Date.now === fakeNow) return true;
  if (Date.now === realNow) return false;
  const [before, told, after] = [realNow(), Date.now(), realNow()];
  if (told < before - DRIFT_MAX_MS || told > after + DRIFT_MAX_MS) fakeNow = Date.now;
  return Date.now === fakeNow;
}

module.exports = { isFake, realNow, setImmediate, setTimeout, clearTimeout, setInterval, clearInterval };
