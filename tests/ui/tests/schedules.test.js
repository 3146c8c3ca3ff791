// Schedules: when they run in words, and what was missed.

import assert from 'node:assert/strict';
import test, { after, before } from 'node:test';
import { checkPage, open, reloadUntil, text } from '../src/browser.js';
import { space } from '../src/space.js';

const EVERY_15 = { interval: [{ interval: { seconds: 900 } }] };
const WEEKDAYS = { cronString: ['CRON_TZ=Europe/Berlin 30 5 * * 1-5'] };

let s;
before(async () => { s = await space('schedules'); });
after(() => s.close());

const row = (page, id) => page.locator('tr', { has: page.getByRole('link', { name: id, exact: true }) });

test('the list says when each schedule runs, and which ones are paused', async () => {
  await s.schedule('stock-sync', EVERY_15);
  await s.schedule('price-import', WEEKDAYS);
  await s.schedule('loyalty-mail', WEEKDAYS, { state: { paused: true, notes: 'new texts' } });
  const { page, close } = await open(s.path('schedules'));
  assert.match(await row(page, 'stock-sync').innerText(), /every 15 minutes.*(in \d+|\bnow\b)/s);
  assert.match(await row(page, 'price-import').innerText(), /Monday to Friday at 05:30/);
  assert.match(await row(page, 'loyalty-mail').innerText(), /Paused\s+new texts/);
  await page.getByRole('link', { name: 'Paused' }).click();
  await page.waitForURL(/show=paused/);
  assert.equal(await page.locator('tbody tr').count(), 1);
  await close();
  await checkPage(s.path('schedules'), 'schedules');
  await checkPage(s.path('schedules', 'stock-sync'), 'schedule');
});

test('runs that were due while another one ran are skipped, and make it overdue', async () => {
  await s.schedule('slow', { interval: [{ interval: { seconds: 1 } }] }, { queue: 'slow' });
  const { page, close } = await open(s.path('schedules', 'slow'));
  await reloadUntil(page, '#runs', /Stuck/);
  await reloadUntil(page, 'main .row:has(h1)', /Overdue/);
  assert.match(await text(page, '#runs'), /Skipped.*\d+ due times/s);
  assert.match(await text(page), /After an outage.*only the oldest runs/s);
  await page.getByTitle(/\d+ skipped or missed/).first().waitFor();
  await page.locator('#month .head a').last().click();
  await page.locator('.month td').last().getByTitle('not counted').waitFor();
  await page.goto(page.url().replace(/\/slow.*/, '?show=missed'));
  assert.match(await row(page, 'slow').innerText(), /Overdue/);
  await close();
});

test('an unknown schedule leads to a similar one', async () => {
  await s.schedule('settlement', WEEKDAYS);
  const { page, response } = await open(s.path('schedules', 'setlement'));
  assert.equal(response.status(), 404);
  await page.getByRole('link', { name: 'settlement' }).click();
  assert.match(await text(page), /Monday to Friday at 05:30/);
});
