// The search box: each kind of work by its id or a part of it, filters as people type them, and links between kinds.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkPage, open, reloadUntil, text, UI } from '../src/browser.js';
import { HOSTILE_IDS, space } from '../src/space.js';
import { until } from '../src/until.js';

const s = await space('find');
after(() => s.close());
const HTTP = `http://${process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243'}`;
const API = `/api/v1/namespaces/${s.namespace}`;

async function call(path, body) {
  const headers = { 'x-inngest-env': s.namespace, 'content-type': 'application/json' };
  const response = await fetch(HTTP + path, { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body) });
  assert.ok(response.ok, await response.clone().text());
  return response.json();
}
const jobs = (queue, operation, body) => call(`/jobs/v1/${s.namespace}/${queue}/${operation}`, body);
const find = (q) => s.path(`find?${new URLSearchParams({ q })}`);
const found = (page) => page.locator('[data-found] a.id').allTextContents();

await s.start('order-1009');
await s.startActivity('export-shop');
const startWorkflow = { workflowId: 'report', workflowType: { name: 'Report' }, taskQueue: { name: 'reports' } };
await s.service.createSchedule({ namespace: s.namespace, scheduleId: 'nightly-shop', requestId: 'r', schedule: { action: { startWorkflow } } });
await jobs('mail-shop', 'add', { name: 'welcome', id: 'welcome-shop' });
await jobs('mail-shop', 'upsertScheduler', { id: 'digest-shop', everyMs: 86_400_000, job: { name: 'digest' } });
await jobs('news', 'addMany', { jobs: Array(1000).fill({ name: 'news' }) });
await jobs('news', 'addMany', { jobs: Array(9).fill({ name: 'news' }) });
const url = `${HTTP}/no-app`;
const gift = { id: 'shop-gift', triggers: [{ event: 'shop/paid' }], steps: { step: { runtime: { url } } } };
await call('/fn/register', { appName: 'shop', url, sdk: 'js:v4.24.0', functions: [gift] });
const rule = { name: 'ship', event: 'shop/paid', workflowType: 'Ship', taskQueue: 'parcels-shop', workflowId: '"ship-" + event.data.to' };
await call(`${API}/event-rules/ship`, { rule });
const [event] = (await call('/e/key', { name: 'shop/paid', id: 'payment-shop', data: { to: 'nord', mail: 'welcome-shop', order: '7' } })).ids;
const run = await until(async () => (await call(`${API}/function-runs`)).runs?.[0]?.id);
await until(async () => (await call(`${API}/find?text=ship-nord`)).found?.length);

test('a part of an id finds it, in any letter case', async () => {
  const { page, close } = await open(s.path());
  for (const typed of ['1009', 'Order-1009', '"order-1009"']) {
    await page.goto(UI + s.path());
    await page.fill('#q', typed);
    await page.keyboard.press('Enter');
    // A job has the number 1009, and must not hide the order.
    if (!typed.startsWith('"')) await page.getByRole('link', { name: 'order-1009' }).click();
    await page.waitForURL(UI + s.path('workflows/order-1009'));
  }
  await page.goto(UI + find('SHOP'));
  await page.locator('#progress a[data-go-on]').waitFor({ state: 'detached' });
  const kinds = ['Job queues', 'Task queues', 'Functions', 'Event names', 'Schedules', 'Job schedulers', 'Activities', 'Jobs', 'Events'];
  assert.deepEqual(await page.locator('section:has([data-found] tr) h2').allInnerTexts(), kinds);
  assert.match(await text(page), /welcome-shop\s+welcome in queue mail-shop\s+Waiting/);
  await checkPage(find('SHOP'), 'find');

  await page.goto(UI + find('nord"'));
  await page.getByText('The search is complete').waitFor();
  assert.deepEqual(await found(page), [event]);
  await page.goto(UI + find('nowhere'));
  await page.getByText('Nothing has this text', { exact: true }).waitFor();
  await close();
});

test('a plain word in the filter of a list is a search', async () => {
  for (const [list, word, expected] of [['workflows', 'payment', /Workflow types\s+OrderPayment/], ['activities', 'exportOrd', /export-shop[^]*type exportOrders/]]) {
    const { page, close } = await open(s.path(`${list}?query=${word}`));
    assert.equal(page.url(), UI + find(word));
    await reloadUntil(page, 'main', expected);
    await close();
  }
});

test('a whole id of any kind leads to its page', async () => {
  for (const [q, path] of Object.entries({
    'order-1009': 'workflows/order-1009',
    'export-shop': 'activities/export-shop',
    'nightly-shop': 'schedules/nightly-shop',
    'parcels-shop': 'task-queues/parcels-shop',
    'mail-shop': 'job-queues/mail-shop',
    'welcome-shop': 'job-queues/mail-shop/jobs/welcome-shop',
    'digest-shop': 'job-queues/mail-shop/schedulers?id=digest-shop',
    'shop-gift': 'functions/shop-gift',
    [run.toLowerCase()]: `function-runs/${run}`,
    [event]: `events/${event}`,
    'payment-shop': `events/${event}`,
    'shop/paid': 'events?name=shop%2Fpaid',
    "WorkflowId CONTAINS '1009'": 'workflows?query=WorkflowId%20CONTAINS%20%271009%27',
  })) {
    for (const page of ['find', 'workflows']) {
      const response = await fetch(UI + s.path(`${page}?${new URLSearchParams({ q })}`));
      assert.deepEqual([response.status, response.url], [200, UI + s.path(path)]);
    }
  }
});

test('a search resumes automatically, and without the script by a link', async () => {
  await jobs('parcels', 'addMany', { jobs: Array.from({ length: 45 }, (_, number) => ({ name: 'label', id: `label-${number}` })) });
  const { page, close } = await open(find('Label-'));
  await until(async () => new Set(await found(page)).size === 45);
  assert.equal((await found(page)).length, 45);
  await close();

  const plain = await open(find('Label-'), { javaScriptEnabled: false });
  const all = await found(plain.page);
  assert.ok(all.length < 45);
  for (const link = plain.page.locator('a[data-go-on]'); await link.count(); all.push(...(await found(plain.page)))) {
    await plain.page.goto(UI + (await link.getAttribute('href')));
  }
  assert.equal(new Set(all).size, 45);
  await plain.close();
});

test('any id is shown as text', async () => {
  for (const id of HOSTILE_IDS.filter((id) => id.length < 900)) await s.start(`odd ${id}`);
  await checkPage(find('ODD '), 'find-hostile');
  const { page, close } = await open(find('<SCRIPT>'));
  await until(async () => (await found(page)).includes(`odd ${HOSTILE_IDS[0]}`));
  await close();
});

test('the list of workflows takes a filter as people type it', async () => {
  const { page, close } = await open(s.path('workflows'));
  for (const [typed, shown] of [
    ['WorkflowType == “Ship”', "WorkflowType = 'Ship'"],
    ['ExecutionStatus in ("running", "Cancelled")', "ExecutionStatus in ('Running', 'Canceled')"],
    ['StartTime > "2020-01-01"', "StartTime > '2020-01-01T00:00:00+01:00'"],
    ['StartTime > 1577836800000', "StartTime > '2020-01-01T01:00:00+01:00'"],
    ['StartTime in the last hour', "StartTime > 'in the last hour'"],
  ]) {
    await page.goto(UI + s.path(`workflows?${new URLSearchParams({ query: typed })}`));
    assert.equal(await page.inputValue('#f'), shown);
    assert.match(await text(page, '#rows'), /ship-nord/);
  }
  await page.getByRole('link', { name: 'started', exact: true }).click();
  await page.getByRole('link', { name: '24 hours' }).click();
  await page.getByRole('link', { name: 'started in the last 24 hours' }).waitFor();
  assert.equal(await page.inputValue('#f'), "StartTime > 'in the last 24 hours'");
  // An action applies to what was shown, however much later it is confirmed.
  assert.match(await page.inputValue('form[action$="start-batch-operation"] [name=query]'), /^StartTime > '\d{4}-/);
  for (const [query, advice] of [["StartTime > 'soon'", /3 hours ago/], ["ExecutionStatus = 'Done'", /Running, Paused/], ["WorkflowId LIKE '%a%'", /CONTAINS/]]) {
    await page.goto(UI + s.path(`workflows?${new URLSearchParams({ query })}`));
    assert.match(await text(page, '#f-err'), advice);
  }
  await close();
});

test('a workflow links to the event that has started it, and to the job in its input', async () => {
  const { page, close } = await open(s.path('workflows/ship-nord'));
  await reloadUntil(page, '#related', /the event shop\/paid, through the rule ship[^]*welcome-shop job in mail-shop/);
  const links = await page.locator('#related a').evaluateAll((all) => all.map((link) => link.pathname));
  // The order 7 is not the job with that number.
  assert.deepEqual(links, [`events/${event}`, 'event-rules', 'job-queues/mail-shop/jobs/welcome-shop'].map((path) => s.path(path)));
  await close();
});
