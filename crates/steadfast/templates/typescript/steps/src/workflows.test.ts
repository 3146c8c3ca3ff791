import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startTestServer } from 'steadfast-workflows/testing';
import { greet } from './workflows.js';

const DAY_MS = 24 * 60 * 60 * 1000;

test('greet says hello, and goodbye a day later', { timeout: 120_000 }, async (t) => {
  const log = t.mock.method(console, 'log', () => {});
  const server = await startTestServer();
  t.after(() => server.stop());
  const worker = await server.serve({ workflows: [greet] });

  const run = await worker.start(greet, { args: ['Grace', DAY_MS] });
  await server.skip('1 day');

  assert.equal(await run.result(), 'Greeted Grace');
  const said = log.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(said, ['Hello, Grace!', 'Goodbye, Grace!']);
});
