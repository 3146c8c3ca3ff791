// Quotas. They have a server of their own, because a default holds for all namespaces.

import assert from 'node:assert/strict';
import test, { after } from 'node:test';
import { Client, Connection } from '@temporalio/client';
import { startServer } from '../src/own_server.js';

after(await startServer('-n', 'billing'));
const { checkPage, open, text } = await import('../src/browser.js');
const PAGE = '/namespaces/default/quotas';

test('an operator sets a quota, sees what it refuses, and removes it', async () => {
  const { page } = await open('/namespaces/default');
  const save = async (fields) => {
    for (const [label, value] of Object.entries(fields)) await page.getByLabel(label).first().fill(value);
    await page.getByRole('button', { name: 'Save' }).click();
  };
  const row = (name) => page.locator('tr', { hasText: name });
  await page.locator('.nav').getByText('More').click();
  await page.getByRole('link', { name: 'Quotas' }).click();
  assert.match(await text(page), /Namespaces.*No quota.*Callers.*No quota/s);

  await page.getByRole('link', { name: 'Set a quota…' }).first().click();
  await save({ 'Requests per second': 'many', 'Open executions': '3' });
  assert.match(await text(page, '.field:has([name=requests])'), /number/);
  await save({ 'Requests per second': '0.001' });
  await page.getByRole('link', { name: 'Set a quota…' }).first().click();
  await save({ Namespace: '*', 'Requests per second': '2500', 'Open executions': '' });
  await page.getByRole('link', { name: 'Set a quota…' }).last().click();
  await save({ Caller: 'key:nobody', 'Starts per second': '20' });
  assert.match(await text(page), /There is no principal "key:nobody"/);
  await save({ Caller: 'cert:<b>reports</b>' });
  assert.match(await row('cert:<b>reports</b>').innerText(), /0 of 20/);
  assert.match(await row('billing').innerText(), /the default\s+0 of 2,500/);

  // Without retries, so that the refusal comes at once.
  const connection = await Connection.connect({ address: process.env.STEADFAST_ADDRESS, interceptors: [] });
  const start = (workflowId) => new Client({ connection }).workflow.start('Order', { taskQueue: 'orders', workflowId });
  await start('first');
  await assert.rejects(start('second'));
  await page.reload();
  assert.match(await text(page), /The quota of default has refused calls.*1 of 3\s+1, last/s);
  await checkPage(PAGE, 'quotas');
  await checkPage(`${PAGE}/change?of=namespace&name=default`, 'quota-form');
  // The pages of the namespace work, though its clients get nothing.
  await page.getByRole('link', { name: /^Workflows/ }).click();
  assert.match(await text(page), /first/);

  await page.locator('.nav').getByText('More').click();
  await page.getByRole('link', { name: 'Quotas' }).click();
  await row('1 of 3').getByRole('link', { name: 'Change…' }).click();
  assert.equal(await page.getByLabel('Open executions').inputValue(), '3');
  await page.getByRole('button', { name: 'Remove this quota' }).click();
  await page.waitForURL(/quotas$/);
  await start('second');
  await connection.close();
});
