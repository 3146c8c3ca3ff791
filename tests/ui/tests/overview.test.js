// The overview: what needs attention, the worst first; then numbers.

import assert from 'node:assert/strict';
import test, { after, before } from 'node:test';
import { checkPage, open, reloadUntil, text } from '../src/browser.js';
import { COMPLETE, fail, space } from '../src/space.js';

let s;
before(async () => { s = await space('overview'); });
after(() => s.close());

test('what needs attention comes first', async () => {
  const { page, close } = await open(s.path());
  assert.match(await text(page), /No work yet.*steadfast init first-workflow.*TEMPORAL_ADDRESS=127.*--kind job.*STEADFAST_URL=http/s);
  await s.start('c', { queue: 'invoices', type: 'Invoice' });
  await reloadUntil(page, '#problems', /invoices/);
  assert.equal(await text(page, 'h1'), '1 thing needs attention');
  await page.getByRole('link', { name: 'Why?' }).click();
  await page.waitForURL(/(workflows\/c|task-queues\/invoices)/);
  await close();
});

test('the numbers of workflow types and task queues are there', async () => {
  for (const [id, commands] of [['a', COMPLETE], ['b', fail('disk full')]]) {
    await s.start(id, { queue: 'done', type: 'Trip' });
    await s.work(commands, 'done');
  }
  await s.start('d', { queue: 'parcels', type: 'Parcel' });
  const { page, close } = await open(s.path());
  assert.match(await text(page, '#types tr:has-text("Trip")'), /^Trip\s+0\s+0\s+2\b.*1$/s);
  assert.match(await text(page, '#queues tr:has-text("parcels")'), /^parcels\s+1\s+.*none$/s);
  await close();
  await checkPage(s.path(), 'overview');
});
