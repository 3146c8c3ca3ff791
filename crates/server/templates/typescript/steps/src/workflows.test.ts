import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { serve } from 'steadfast-workflows';
import { settings } from './settings.js';
import { greet } from './workflows.js';

test('greet says hello and goodbye', { timeout: 120_000 }, async (t) => {
  const log = t.mock.method(console, 'log', () => {});
  const worker = await serve({ ...settings, taskQueue: `test-${randomUUID()}`, workflows: [greet] });
  t.after(() => worker.stop());

  const result = await worker.run(greet, { args: ['Grace', 1] });

  assert.equal(result, 'Greeted Grace');
  const said = log.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(said, ['Hello, Grace!', 'Goodbye, Grace!']);
});
