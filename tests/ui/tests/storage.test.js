// The page of the storage, the retention and the archive of a namespace, and a run whose bucket fails.

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { after } from 'node:test';
import { startServer } from '../src/own_server.js';
import { until } from '../src/until.js';

const folder = mkdtempSync(join(tmpdir(), 'steadfast-storage-'));
const [bucket, away] = [join(folder, 'bucket'), join(folder, 'away')];
mkdirSync(bucket);
const FLAGS = ['-f', join(folder, 'a.db'), '--cold-store', `file://${bucket}`, '--cold-after', '0s'];
const SETTINGS = ['system.namespaceMinRetentionLocal="1s"', 'history.hostLevelCacheMaxSizeBytes=0'];
const stop = await startServer(...FLAGS, ...SETTINGS.flatMap((setting) => ['--dynamic-config-value', setting]));
const { UI, checkPage, closePage, open, reloadUntil, text } = await import('../src/browser.js');
const { COMPLETE, fail, space } = await import('../src/space.js');
const [shop, brief] = [await space('shop'), await space('brief')];
after(async () => {
  await Promise.all([shop.close(), brief.close()]);
  await stop();
  rmSync(folder, { recursive: true });
});

async function finish(s, id, commands = COMPLETE) {
  await s.start(id);
  await s.work(commands);
}

test('the page says what takes the room, and what is in the bucket', async () => {
  for (const id of ['a', 'b', 'c']) await finish(shop, id);
  await shop.start('open', { queue: 'nobody' });
  const { page, close } = await open(shop.path());
  await page.getByRole('link', { name: 'Storage', exact: true }).click();
  await reloadUntil(page, '#kinds', /Cold histories: .* with 3 runs/);
  assert.match(await text(page, '#outlook'), /too early for a forecast|not growing/);
  assert.match(await text(page, '#kinds'), /Closed workflows\s+3\s+\d KB.*Open workflows\s+1\s.*deleted after 3 days/s);
  assert.match(await text(page, '#database'), /In use.*Reusable space.*Free disk space/s);
  assert.ok((await text(page, '#namespaces')).includes(shop.namespace));
  assert.match(await text(page, '#cold-store'), /bucket\s+No errors\s+Mover\s+Up to date.*3 runs in \d pack/s);
  await close();
  await checkPage(shop.path('storage'), 'storage');
});

test('a shorter retention asks first, with the number of runs that it removes, and can be undone', async () => {
  for (const id of ['a', 'b']) await finish(brief, id);
  const config = async () => (await brief.service.describeNamespace({ namespace: brief.namespace })).config;
  const { page, close } = await open(brief.path('settings'));
  const save = async (retention) => {
    await page.goto(UI + brief.path('settings'));
    await page.getByLabel('Keep closed workflows for').fill(retention);
    await page.getByRole('button', { name: 'Save' }).click();
  };
  await save('1 day');
  await until(async () => Number((await config()).workflowExecutionRetentionTtl.seconds) === 86_400, 'a change that removes nothing');

  const report = `http://${process.env.STEADFAST_HTTP_ADDRESS}/api/v1${brief.path('storage')}?retention=1s`;
  await until(async () => (await (await fetch(report)).json()).expiredRuns === '2');
  await save('1 s');
  assert.match(await text(page, '[role=alert]'), /This removes 2 closed runs in 24 h.*you can undo/);
  assert.equal(Number((await config()).workflowExecutionRetentionTtl.seconds), 86_400);
  await page.getByRole('button', { name: 'Save, and remove 2 closed runs in 24 h' }).click();
  assert.match(await text(page, '#grace-period'), /In 23 h.*older than 1 s.*shortened from 3 days/s);
  await checkPage(brief.path('settings'), 'settings-in-grace-period');
  assert.equal(await text(page, '#grace-period code'), `steadfast retention undo --namespace ${brief.namespace}`);
  await page.goto(UI + shop.path('storage'));
  await page.locator('section.why', { hasText: brief.namespace }).getByRole('link', { name: 'Undo…' }).click();
  await page.getByRole('button', { name: 'Undo, and keep them' }).click();
  await page.locator('#grace-period').waitFor({ state: 'detached' });
  assert.equal(Number((await config()).workflowExecutionRetentionTtl.seconds), 3 * 86_400);
  assert.equal((await brief.statuses('')).length, 2);

  await page.getByLabel('After that time').selectOption('Keep them in the archive');
  await page.getByRole('button', { name: 'Save' }).click();
  await until(async () => (await config()).historyArchivalState === 2, 'archival');
  await page.goto(UI + brief.path('settings'));
  assert.equal(await page.getByLabel('After that time').inputValue(), 'on');
  await close();
  await checkPage(brief.path('settings'), 'settings-with-archive');
});

/// A closed run that is cold, and in no cache.
async function coldRun(name, commands) {
  const s = await space(name);
  await finish(s, 'order', commands);
  const report = `http://${process.env.STEADFAST_HTTP_ADDRESS}/api/v1${s.path('storage')}`;
  await until(async () => (await (await fetch(report)).json()).namespaces[0].packs, 'the move');
  const { namespaceInfo } = await s.service.describeNamespace({ namespace: s.namespace });
  await s.close();
  return { path: s.path('workflows', 'order'), find: s.path('find'), packs: join(bucket, namespaceInfo.id) };
}

test('a run and the overview say that the bucket is away', async () => {
  const run = await coldRun('away');
  renameSync(bucket, away);
  await finish(shop, 'waits');
  const { page } = await open(run.path);
  await reloadUntil(page, 'main', /The history of this run is in the cold store, which the server cannot read at the moment/);
  assert.ok(await page.getByRole('link', { name: 'Runbook: Failing cold store' }).isVisible());
  await page.goto(UI + shop.path());
  await reloadUntil(page, '#problems', /The server cannot use the bucket/);
  await checkPage('/storage', 'storage-in-trouble');
  renameSync(away, bucket);
  await page.goto(UI + run.path);
  await reloadUntil(page, 'main', /Completed/);
  await closePage(page);
});

test('a run and the search say that a pack is missing', async () => {
  const run = await coldRun('lost', fail('no mailbox ada@example.com'));
  const [day] = readdirSync(run.packs);
  rmSync(join(run.packs, day), { recursive: true });
  const { page } = await open(run.path);
  await reloadUntil(page, 'main', /its pack is missing or damaged.*\.pack/s);
  const search = `${run.find}?q=ada@example.com`;
  await page.goto(UI + search);
  assert.match(await text(page, 'main'), /Results may be missing: the history of 1 workflow could not be read/);
  assert.doesNotMatch(await text(page, 'main'), /Nothing has this text/);
  await checkPage(search, 'find-with-unread-history');
  await closePage(page);
});
