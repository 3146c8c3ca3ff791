// The page of the audit log.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import test, { after } from 'node:test';
import { startServer } from '../src/own_server.js';

const stopServer = await startServer('--audit');
const { checkPage, open, text } = await import('../src/browser.js');
const { HOSTILE_IDS, space } = await import('../src/space.js');

const shop = await space('audit');
after(async () => {
  await shop.close();
  await stopServer();
});

test('an auditor finds who terminated a workflow, follows the link, and downloads the entries', async () => {
  for (let number = 0; number < 55; number++) await shop.start(`order-${number}`);
  const workflowExecution = { workflowId: 'order-7' };
  await shop.service.terminateWorkflowExecution({ namespace: shop.namespace, workflowExecution, reason: 'paid twice' });
  const { page, close } = await open(shop.path('audit'));
  assert.equal(await page.locator('#rows tr').count(), 50);
  await page.getByRole('link', { name: 'Older' }).click();
  await page.waitForURL(/after=/);
  assert.equal(await page.locator('#rows tr').count(), 7);
  await page.getByLabel('Subject contains').fill('order-7');
  await page.getByRole('button', { name: 'Filter' }).click();
  await page.waitForURL(/subject=order-7/);
  assert.match(await text(page, '#rows'), /anonymous.*TerminateWorkflowExecution.*Done.*order-7.*reason "paid twice".*StartWorkflowExecution/s);
  const download = page.waitForEvent('download');
  await page.getByRole('link', { name: 'CSV' }).click();
  const lines = (await readFile(await (await download).path(), 'utf8')).trim().split('\r\n');
  assert.deepEqual(lines.map((line) => line.split(',')[2]), ['action', 'StartWorkflowExecution', 'TerminateWorkflowExecution']);
  await page.getByRole('link', { name: 'order-7' }).first().click();
  await page.waitForURL(/workflows\/order-7/);
  assert.match(await text(page), /paid twice/);
  await close();
});

test('hostile ids and a wrong filter break nothing', async () => {
  for (const id of HOSTILE_IDS) await shop.start(id, { type: id });
  await checkPage('/audit', 'audit');
  const { page, close } = await open('/audit?from=someday');
  assert.match(await text(page, '.err'), /a date and a time/);
  await close();
});
