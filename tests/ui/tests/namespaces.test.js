// Namespaces with their settings and search attributes, and Nexus endpoints.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import test, { after, before } from 'node:test';
import { checkPage, open, text } from '../src/browser.js';
import { space } from '../src/space.js';

let s;
before(async () => { s = await space('settings'); });
after(() => s.close());

test('a namespace is created, changed and deleted', async () => {
  const name = `new-${randomUUID().slice(0, 8)}`;
  const { page, close } = await open('/namespaces');
  await page.getByRole('link', { name: 'New namespace…' }).click();
  await page.getByLabel('Name').fill('default');
  await page.getByLabel('Keep closed workflows for').fill('36 h');
  await page.getByRole('button', { name: 'Create' }).click();
  assert.match(await text(page, '.field:has([name=name])'), /There is a namespace with this name/);
  await page.getByLabel('Name').fill(name);
  await page.getByRole('button', { name: 'Create' }).click();
  await page.waitForURL(new RegExp(`/namespaces/${name}$`));

  await page.goto(`${page.url()}/settings`);
  assert.equal(await page.getByLabel('Keep closed workflows for').inputValue(), '36 h');
  await page.getByLabel('Keep closed workflows for').fill('7 days');
  await page.getByLabel('Description').fill('Orders & <returns>');
  await page.getByRole('button', { name: 'Save' }).click();
  const { config, namespaceInfo } = await s.service.describeNamespace({ namespace: name });
  assert.equal(Number(config.workflowExecutionRetentionTtl.seconds), 7 * 86_400);
  assert.equal(namespaceInfo.description, 'Orders & <returns>');
  await page.goto('/namespaces'.replace(/^/, new URL(page.url()).origin));
  assert.match(await text(page, `tr:has-text("${name}")`), /Orders & <returns>.*7 days/s);

  await page.locator('tr', { hasText: name }).getByRole('link', { name: 'Settings…' }).click();
  await page.getByRole('link', { name: 'Delete…' }).click();
  await page.goto(`${page.url()}?name=${name}`);
  assert.equal(await page.getByLabel(`Type ${name} to confirm`).inputValue(), '');
  await page.getByLabel(`Type ${name} to confirm`).fill('default');
  await page.getByRole('button', { name: 'Delete the namespace' }).click();
  assert.match(await text(page, '.err'), /Nothing was deleted/);
  await page.getByLabel(`Type ${name} to confirm`).fill(name);
  await page.getByRole('button', { name: 'Delete the namespace' }).click();
  await page.waitForURL(/namespaces$/);
  await assert.rejects(s.service.describeNamespace({ namespace: name }), { code: 5 });
  await close();
  await checkPage('/namespaces', 'namespaces');
  await checkPage(s.path('settings'), 'settings');
});

test('search attributes are added and removed', async () => {
  const { page, close } = await open(s.path('settings'));
  await page.getByRole('link', { name: 'Add…' }).click();
  await page.getByLabel('Name').fill('OrderTotal');
  await page.getByLabel('Type').selectOption('Double');
  await page.getByRole('button', { name: 'Add' }).click();
  await page.waitForURL(/settings$/);
  assert.match(await text(page, 'tr:has-text("OrderTotal")'), /Double/);
  await page.locator('tr', { hasText: 'OrderTotal' }).getByRole('link', { name: 'Remove…' }).click();
  assert.match(await text(page), /0 workflows with a value/);
  await page.getByRole('button', { name: 'Remove the attribute' }).click();
  await page.waitForURL(/settings$/);
  assert.match(await text(page), /Only those that every namespace has/);
  await close();
});

test('a Nexus endpoint is created, changed and deleted', async () => {
  const name = `billing-${randomUUID().slice(0, 8)}`;
  const { page, close } = await open('/new-nexus-endpoint');
  await page.getByLabel('Name', { exact: true }).fill('not a name!');
  await page.getByLabel('Namespace').fill(s.namespace);
  await page.getByLabel('Task queue').fill('billing');
  await page.getByLabel('Description').fill('<i>Invoices</i>');
  await page.getByRole('button', { name: 'Create' }).click();
  assert.match(await text(page, '.field:has([name=name])'), /name/);
  await page.getByLabel('Name', { exact: true }).fill(name);
  await page.getByRole('button', { name: 'Create' }).click();
  await page.waitForURL(/nexus-endpoints$/);
  const row = page.locator('tr', { hasText: name });
  assert.match(await row.innerText(), /the task queue billing in settings-.*<i>Invoices<\/i>/s);
  await row.getByRole('link', { name: 'Change…' }).click();
  await page.getByLabel('Target').selectOption('external');
  await page.getByLabel('Address').fill('https://example.com/nexus');
  await page.getByRole('button', { name: 'Save' }).click();
  assert.match(await row.innerText(), /https:\/\/example.com\/nexus/);
  await checkPage('/nexus-endpoints', 'nexus-endpoints');
  await row.getByRole('link', { name: 'Change…' }).click();
  await page.getByRole('link', { name: 'Delete…' }).click();
  await page.getByRole('button', { name: 'Delete the endpoint' }).click();
  await page.waitForURL(/nexus-endpoints$/);
  assert.equal(await row.count(), 0);
  await close();
});
