'use strict';
// Tests of applications replace the clock and the timers. The connection must go on with the real ones.
const { setImmediate, setTimeout, clearTimeout, setInterval, clearInterval } = require('node:timers');

const realNow = Date.now;

/** Whether a test has replaced `Date`. The server then takes the time of jobs from this process. */
const isFake = () => Date.now !== realNow || Date.clock !== undefined;

module.exports = { isFake, realNow, setImmediate, setTimeout, clearTimeout, setInterval, clearInterval };
