// The pages about the server, the time zone, and what people see when something fails.

import assert from 'node:assert/strict';
import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import test from 'node:test';
import { checkPage, open, text } from '../src/browser.js';

test('the server says whether it accepts work, and where its data is', async () => {
  const { page, close } = await open('/server');
  // With less than 10 % of the disk free, a warning takes the place of the first sentence.
  const { bavail, blocks } = statfsSync(tmpdir());
  const verdict = bavail / blocks < 0.1 ? '(The server accepts work|Only .+ are free on the disk)' : 'The server accepts work';
  assert.match(await text(page), new RegExp(String.raw`${verdict}.*Version\s+\d+\.\d+.*\d+ of 64 open.*Database`, 's'));
  await close();
  await checkPage('/server', 'server');
});

test('the page of the nodes says that all is well, and who has the shards', async () => {
  const { page, close } = await open('/nodes');
  assert.match(await text(page), /(This is the only server, and it accepts work|All is well).*Working\s+\d+ \(0–\d+/s);
  await close();
  await checkPage('/nodes', 'nodes');
});

test('a chosen time zone holds for all pages', async () => {
  const { page, close } = await open('/time-zone');
  await page.getByLabel('Zone').selectOption('Asia/Tokyo');
  await page.getByRole('button', { name: 'Use this zone' }).click();
  await page.waitForURL(/namespaces/);
  assert.match(await text(page, '.top'), /Tokyo, UTC\+9/);
  await page.reload();
  assert.match(await text(page, '.top'), /Tokyo, UTC\+9/);
  await close();
  await checkPage('/time-zone', 'time-zone');
});

test('an unknown address and an unknown namespace say what to do', async () => {
  const { page, response } = await open('/namespaces/default/no/such/<page>');
  assert.equal(response.status(), 404);
  assert.match(await text(page), /There is no page at this address/);
  await page.goto(page.url().replace(/default.*/, 'defalt/schedules'));
  assert.match(await text(page), /No namespace defalt\s+Did you mean default\?/);
  await page.getByRole('link', { name: 'default', exact: true }).last().click();
  await page.waitForURL(/namespaces\/default$/);
});

test('a refused call says what happened, whether anything changed, and the details', async () => {
  const { page, response } = await open('/nexus-endpoints/no-uuid');
  assert.equal(response.status(), 400);
  assert.match(await text(page), /The server cannot accept this\. Nothing was changed or lost/);
  await page.locator('summary', { hasText: 'Details' }).click();
  assert.match(await text(page, 'pre'), /INVALID_ARGUMENT \(3\).*GetNexusEndpoint 20\d\d-/s);
});
