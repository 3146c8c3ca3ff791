// What holds for every page: it fits every screen, is small, and has no inline styles.

import assert from 'node:assert/strict';
import test from 'node:test';
import { checkPage, open } from '../src/browser.js';

const PAGES = {
  overview: '/namespaces/default',
  'workflow-start': '/namespaces/default/start-workflow',
  workflows: '/namespaces/default/workflows',
  jobs: '/namespaces/default/activities',
  batches: '/namespaces/default/batch-operations',
};

for (const [name, path] of Object.entries(PAGES)) {
  test(`${name} is a good page`, () => checkPage(path, name));
}

test('a phone shows the time zone, and a menu of all pages that needs no script', async () => {
  const { page, close } = await open('/server', { viewport: { width: 390, height: 800 }, javaScriptEnabled: false });
  assert.ok(await page.isVisible('.top [href="/time-zone"]'));
  assert.ok(await page.getByRole('link', { name: 'Steadfast, overview' }).isVisible());
  assert.equal(await page.locator('.nav a:visible').count(), 0);
  await page.getByRole('button', { name: /Menu Server/ }).click();
  for (const link of await page.locator('.nav a').all()) {
    const { x, y, width, height } = await link.boundingBox();
    assert.ok(x >= 0 && x + width <= 390 && y + height <= 800, await link.innerText());
  }
  await page.getByRole('link', { name: 'Job queues' }).click();
  await page.waitForURL(/job-queues$/);
  await close();
});
