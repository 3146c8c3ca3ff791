'use strict';
// The harness of all tests that run on Node.js or Bun. It is CommonJS, so that `require` and `import` both load it.
const { freePort } = require('./ports');
const { binary, spawnGuarded, startServer } = require('./server');
const { MissedWindow, StallMeter, TIMEOUT_MS, until, withTimeWindow } = require('./time');

module.exports = { MissedWindow, StallMeter, TIMEOUT_MS, binary, freePort, spawnGuarded, startServer, until, withTimeWindow };
