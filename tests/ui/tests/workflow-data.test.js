// The page of a workflow with hostile ids and data, and its files.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import test from 'node:test';
import { checkPage, open, UI } from '../src/browser.js';
import { address, start, startAs, until } from '../src/stage.js';

const HOSTILE = `<img src=x onerror=alert(1)> "'&/?#%\u202e fail ${'long '.repeat(100)}🦀`;

test('ids, data and errors are text, whatever they contain', async () => {
  for (const id of [`${HOSTILE}${randomUUID()}`, '..']) {
    const handle = await startAs('Echo', id, HOSTILE, 7);
    await until(handle, (raw) => raw.pendingActivities?.some((activity) => activity.attempt > 2));
    const path = id === '..' ? '/namespaces/default/workflows/..;' : address(handle);
    await checkPage(path, 'workflow-hostile');
    const { page, close } = await open(path);
    assert.equal(await page.locator('main').getAttribute('data-workflow-id'), id);
    assert.equal(await page.locator('img').count(), 0);
    // Every action finds the workflow again by its address.
    await page.getByText('Actions', { exact: true }).click();
    await page.locator('#actions').getByText('Terminate…').click();
    await page.getByLabel('Reason').fill(HOSTILE);
    await page.getByRole('button', { name: 'Terminate' }).click();
    await page.getByText('Terminated at').first().waitFor();
    assert.equal(await page.locator('main').getAttribute('data-workflow-id'), id);
    await close();
  }
});

test('the history and its data can be downloaded as they were stored', async () => {
  const handle = await start('Echo', { id: 1 }, 'x'.repeat(50_000));
  await handle.result();
  const { page, close } = await open(address(handle));
  const run = await page.locator('main').getAttribute('data-run-id');
  const history = await (await fetch(`${UI}${address(handle, `/${run}/history.json`)}`)).json();
  assert.deepEqual(history.events.map((event) => Number(event.eventId)), history.events.map((_, index) => index + 1));
  await page.locator('#data').getByText(/KB more/).first().waitFor();
  const link = page.locator('#data figure').nth(1).locator('a.copy');
  const data = await (await fetch(UI + (await link.getAttribute('href')))).text();
  assert.equal(data, JSON.stringify('x'.repeat(50_000)));
  await close();
});

test('addresses of other tools lead to the same here', async () => {
  const handle = await start('Echo', 1);
  await handle.result();
  const { page, close } = await open(address(handle, `/${handle.firstExecutionRunId}/history`));
  assert.match(page.url(), /#history$/);
  await page.goto(UI + address(handle, `/${handle.firstExecutionRunId}/call-stack`));
  await page.getByRole('heading', { name: 'Call stack' }).waitFor();
  await close();
});
