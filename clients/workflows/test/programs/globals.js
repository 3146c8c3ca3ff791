// A worker of edition 2 serves a run that leaves a rejection unhandled. Then the application does so too.

import assert from 'node:assert/strict';
import { serve, workflow } from '../../dist/index.js';

const globals = () => [
  Promise.race,
  Promise.any,
  queueMicrotask,
  process.emit,
  Error.stackTraceLimit,
];
const before = globals();

const leaky = workflow('leaky', async (ctx) => {
  void Promise.reject(new Error('of a branch'));
  await ctx.step('leak', () => void Promise.reject(new Error('of a step')));
  await ctx.sleep(1);
});
const worker = await serve({
  taskQueue: process.argv[2],
  workflows: [leaky],
  edition: 2,
  onError() {},
});
await worker.run(leaky);
assert.deepEqual(globals(), before);
console.log('survived');
void Promise.reject(new Error('of the application'));
