// Events, functions and limits per key: what happened, why a run waits, and everything that one can do.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, test } from 'node:test';
import { checkPage, open, text } from '../src/browser.js';
import { space } from '../src/space.js';
import { until } from '../src/until.js';

const s = await space('events');
const HTTP = process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243';
const BASE = `/namespaces/${s.namespace}`;

// It answers as an SDK does. `points` fails, and `gift` runs a step and then waits for an event.
const app = createServer(async (request, response) => {
  const { steps } = JSON.parse(Buffer.concat(await request.toArray()));
  const wait = { id: 'w', op: 'WaitForEvent', name: 'shop/parcel.scanned', displayName: 'parcel', opts: { timeout: '1d' } };
  const [status, body] =
    request.url.includes('fnId=shop-points')
      ? [400, { name: 'Error', message: '404 <b>no such account</b>' }]
      : [206, [steps.a ? wait : { id: 'a', op: 'StepRun', displayName: 'wrap', data: { paper: 'red' } }]];
  response.writeHead(status, { 'x-inngest-sdk': 'js', 'x-inngest-no-retry': String(status === 400) }).end(JSON.stringify(body));
}).listen(0, '127.0.0.1');
await once(app, 'listening');
after(() => (app.close(), app.closeAllConnections(), s.close()));

const url = `http://127.0.0.1:${app.address().port}/`;
const define = (id, options) => ({ id, triggers: [{ event: 'shop/order.paid' }], steps: { step: { runtime: { url: `${url}?fnId=${id}` } } }, ...options });
const functions = [
  define('shop-points'),
  define('shop-gift', { concurrency: [{ limit: 1, key: 'event.data.customer' }] }),
  define('shop-ledger', { batchEvents: { maxSize: 100, timeout: '1h' } }),
];
const registered = await fetch(`http://${HTTP}/fn/register`, {
  method: 'POST',
  headers: { 'x-inngest-env': s.namespace },
  body: JSON.stringify({ appName: 'shop', url, sdk: 'js:v4.24.0', functions }),
});
assert.ok(registered.ok);

const shows = (page, words) => until(async () => (await page.goto(page.url()), words.test(await text(page))));
const click = (page, role, name) => page.getByRole(role, { name }).first().click();

test('an app whose name ends with a space is not mistaken for another one', async () => {
  const body = JSON.stringify({ appName: 'shop ', url: `${url}/other`, sdk: 'js:v4.24.0', functions: [define('other')] });
  assert.ok((await fetch(`http://${HTTP}/fn/register`, { method: 'POST', headers: { 'x-inngest-env': s.namespace }, body })).ok);
  const { page, close } = await open(`${BASE}/apps/remove?name=shop%20`);
  await click(page, 'button', 'Remove');
  await page.getByText('shop-points').first().waitFor();
  await close();
});

test('an event shows what it did, and a run why it waits', async () => {
  const { page, close } = await open(`${BASE}/events`);
  await click(page, 'link', 'Send an event…');
  await page.getByLabel('Name').fill('shop/order.paid');
  await page.getByLabel('Data').fill('{"order": 9007199254740993, ');
  await click(page, 'button', 'Send');
  assert.match(await text(page), /This is not JSON/);
  await page.getByLabel('Data').fill('{"order": 9007199254740993, "customer": "nord"}');
  await click(page, 'button', 'Send');
  await shows(page, /shop-points Failed/);
  assert.match(await text(page), /shop-ledger Held back: it waits in a batch[^]*9007199254740993/);
  const event = new URL(page.url()).pathname;

  await click(page, 'link', 'shop-gift');
  await shows(page, /The step parcel waits for an event shop\/parcel.scanned[^]*"paper":"red"/);
  const run = new URL(page.url()).pathname;
  for (const [name, path] of Object.entries({ event, run, events: `${BASE}/events`, functions: `${BASE}/functions`, function: `${BASE}/functions/shop-points` })) {
    await checkPage(path, name);
  }
  await click(page, 'link', 'Cancel…');
  await page.getByLabel('Reason').fill('sent twice');
  await click(page, 'button', 'Cancel the run');
  assert.match(await text(page), /It was canceled: .*sent twice/);
  await click(page, 'link', 'Rerun…');
  await click(page, 'button', 'Rerun');
  assert.match(await text(page), /Started by 1 event/);
  assert.notEqual(new URL(page.url()).pathname, run);

  for (const path of [event, run]) {
    await page.locator('#q').fill(path.split('/').at(-1));
    await page.keyboard.press('Enter');
    await page.waitForURL((url) => url.pathname === path);
  }

  await click(page, 'link', 'Overview');
  await shows(page, /Failed: function shop-points\s.*<b>no such account<\/b>/);
  await page.getByRole('link', { name: 'Events', exact: true }).click();
  for (const [search, expected] of [['nord', /shop-gift/], ["event.data.customer == 'sued'", /No such event/], ['event.data.x == (', /column/]]) {
    await page.getByLabel('Find events').fill(search);
    await click(page, 'button', 'Find');
    assert.match(await text(page), expected);
  }
  await close();
});

for (const [path, add, fields, shown] of [
  ['event-rules', 'Add a rule…', { Event: 'other/*', 'Workflow type': 'Order', 'Task queue': 'orders' }, /Starts Order on orders/],
  ['limit-rules', 'Add a limit…', { Key: 'task.input[0].customer', 'Starts in a period': '3', Period: '1 min' }, /3 in 1 min/],
]) {
  test(`${path} are added, edited and deleted`, async () => {
    const { page, close } = await open(`${BASE}/${path}`);
    await click(page, 'link', add);
    for (const [label, value] of Object.entries({ Name: 'a/b <i>', ...fields })) await page.getByLabel(label, { exact: true }).fill(value);
    await click(page, 'button', 'Save');
    await click(page, 'link', 'Edit…');
    await click(page, 'button', 'Save');
    assert.match(await text(page), shown);
    await checkPage(`${BASE}/${path}`, path);
    await click(page, 'link', 'Delete…');
    await click(page, 'button', 'Delete');
    assert.match(await text(page), /No (rules|limits) yet/);
    await close();
  });
}
