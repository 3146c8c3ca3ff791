// Two copies of the package serve a leaky run. Then the application leaves an error uncaught.
// The arguments are the task queue, the kind of that error, and whether the application listens.

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import * as sdk from '../../dist/index.js';
import checkLeaks from './leaks.cjs';

const [taskQueue, event, listens] = process.argv.slice(2);
const { emit } = process;

function exit(error) {
  console.log(`heard: ${error?.message}`);
  process.exit(3);
}

if (listens) process.on(event, exit);
await checkLeaks(sdk, taskQueue);

// The package signal-exit does this when it unloads.
process.on('SIGHUP', exit).off('SIGHUP', exit);
process.emit = emit;

if (listens) process.off(event, exit).prependOnceListener(event, exit);
await checkLeaks(createRequire(import.meta.url)('../../dist/cjs/index.js'), taskQueue);
console.log('survived');

setTimeout(() => {
  const error = new Error('of the application');
  if (event === 'uncaughtException') throw error;
  if (event === 'microtask') queueMicrotask(() => assert.fail(error));
  else void Promise.reject(error);
});
