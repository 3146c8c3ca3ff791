import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startApp } from './app.js';
import { inngest, resultOf } from './client.js';

test('an event starts greet', { timeout: 60_000 }, async (t) => {
  const app = await startApp(0);
  t.after(() => app.close().closeAllConnections());

  const { ids } = await inngest.send({ name: 'user/arrived', data: { name: 'Grace' } });

  assert.equal(await resultOf(ids[0], t.signal), 'Greeted Grace');
});
