// Pages that stay open follow the workflow, and cost the server little.

import assert from 'node:assert/strict';
import test from 'node:test';
import { open } from '../src/browser.js';
import { address, loan } from '../src/stage.js';

/// Waits until the page learns that it is up to date, so that it is not reading itself again.
const upToDate = (page) =>
  page.waitForResponse(async (response) => response.url().endsWith('/version') && (await response.text()) === (await page.getAttribute('#version', 'data-version')));

test('an open page follows the workflow, and leaves alone what somebody uses', async () => {
  const handle = await loan();
  const { page, close } = await open(address(handle));
  const first = page.locator('#e1');
  await first.locator('summary').click();
  await page.locator('#steps').getByText('Pending 1').waitFor();
  await handle.signal('uploadDocument', 'late');
  await page.locator('.step-name b', { hasText: 'uploadDocument' }).waitFor();
  assert.ok(await first.evaluate((event) => event.open), 'an open event stays open');
  await upToDate(page);
  await page.keyboard.press('.');
  await page.getByText('Held at').waitFor();
  await page.keyboard.press('.');
  // A field that somebody types in is not replaced.
  await page.getByLabel('Find in history').fill('half');
  await handle.signal('decide', 'yes');
  await page.getByText('Completed at').first().waitFor();
  assert.equal(await page.getByLabel('Find in history').inputValue(), 'half');
  assert.match(await page.title(), /^Completed/);
  assert.equal(await page.getByText('Pause…').count(), 0);
  await close();
});

test('an idle page asks only for a short text', async () => {
  const handle = await loan();
  const { page, close } = await open(address(handle));
  const version = () => page.waitForResponse((response) => response.url().endsWith('/version'));
  await upToDate(page);
  const asked = [];
  page.on('request', (request) => asked.push(new URL(request.url()).pathname));
  await version();
  await version();
  assert.ok(asked.every((path) => path.endsWith('/version')), String(asked));
  await close();
  await handle.terminate();
});

test('keys move between the parts of a page and between pages', async () => {
  const handle = await loan();
  const { page, close } = await open(address(handle));
  await page.keyboard.press('?');
  await page.getByRole('dialog').getByText('next error').waitFor();
  await page.keyboard.press('Escape');
  await page.keyboard.press('+');
  await page.waitForURL(/zoom=4/);
  await page.keyboard.press('a');
  assert.ok(await page.locator('#actions').evaluate((menu) => menu.open));
  await page.keyboard.press('Escape');
  await page.keyboard.press('/');
  assert.equal(await page.evaluate(() => document.activeElement.id), 'q');
  await page.keyboard.press('Escape');
  // The second key must follow within 1.5 seconds.
  await page.clock.setFixedTime(Date.now());
  await page.keyboard.press('g');
  await page.keyboard.press('o');
  await page.waitForURL(/default$/);
  await close();
  await handle.terminate();
});
