'use strict';
// The module for `node --import` and `node --require` (README.md#every-copy-of-bullmq). Each sandbox loads it, too.
const { shared } = require('./adapter');

require('./index').register();
shared.stopsUnreached = true;

// Tools such as Vitest start processes and threads without the flags of their own command line, but with its environment.
if (process.execArgv.some((flag) => /(^|=)steadfast-bullmq\/register(\.js)?$/.test(flag))) {
  const [options = '', flag] = [process.env.NODE_OPTIONS, `--require ${JSON.stringify(__filename)}`];
  if (!options.includes(flag)) process.env.NODE_OPTIONS = `${options} ${flag}`.trim();
}
