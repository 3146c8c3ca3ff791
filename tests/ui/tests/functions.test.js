// The daily tasks for functions: find the run of an order, read why it has failed, run it again from a step, and pause a function.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, test } from 'node:test';
import { checkPage, open, reloadUntil, text } from '../src/browser.js';
import { space } from '../src/space.js';

const s = await space('functions');
const HTTP = process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243';
const post = (path, body) => fetch(`http://${HTTP}${path}`, { method: 'POST', headers: { 'x-inngest-env': s.namespace }, body: JSON.stringify(body) });
const send = async (event) => (await (await post('/e/any', event)).json()).ids[0];
const click = (page, role, name) => page.getByRole(role, { name }).first().click();

// It answers as an SDK does. `order` starts a workflow and then charges, which fails for one order. `sync` keeps failing.
const ran = [];
let declined = 1008;
const error = (message) => ({ name: 'Error', message, stack: `Error: ${message}\n    at charge (/app/pay.js:7:11)`, cause: { message: 'connection reset' } });
function react({ steps, event }) {
  if (event.name === 'sync') return [206, [{ id: 'p', op: 'StepError', displayName: 'push', error: error('CRM answered 401') }]];
  if (steps.c?.error) return [400, steps.c.error];
  if (steps.c) return [200, 'charged'];
  if (!steps.s) {
    ran.push(event.data.order);
    return [206, [{ id: 's', op: 'StepRun', displayName: 'start', data: { workflowId: `order-${event.data.order}`, log: `${'x'.repeat(9000)}THE END` } }]];
  }
  const outcome = event.data.order === declined ? { op: 'StepFailed', error: error('<b>declined</b>') } : { op: 'StepRun', data: 7 };
  return [206, [{ id: 'c', displayName: 'charge', ...outcome }]];
}
const app = createServer(async (request, response) => {
  const call = JSON.parse(Buffer.concat(await request.toArray()));
  const [status, body] = react(call);
  const headers = { 'x-inngest-sdk': 'js', 'x-inngest-no-retry': String(status === 400), 'retry-after': call.ctx.attempt < 4 ? '1' : '3600' };
  response.writeHead(status, headers).end(JSON.stringify(body));
}).listen(0, '127.0.0.1');
await once(app, 'listening');
after(() => (app.close(), app.closeAllConnections(), s.close()));

const url = `http://127.0.0.1:${app.address().port}/`;
const define = (id) => ({ id: `shop-${id}`, triggers: [{ event: id }], steps: { step: { runtime: { url }, retries: { attempts: 20 } } } });
assert.ok((await post('/fn/register', { appName: 'shop', url, sdk: 'js:v4.24.0', functions: [define('order'), define('sync')] })).ok);
const sync = await send({ name: 'sync' });
const workflow = { workflowId: 'order-1008', workflowType: { name: 'Order' }, taskQueue: { name: 'orders' }, requestId: 'once' };
await s.service.startWorkflowExecution({ namespace: s.namespace, ...workflow });
for (const order of [1007, 1008, 1009]) await send({ name: 'order', data: { order, customer: order === 1008 ? 'Müller' : 'Nord' } });

test('the run of an order is found, read, and run again from its failed step', async () => {
  const { page, close } = await open(s.path('functions', 'shop-order'));
  await reloadUntil(page, '#tabs', /Failed 1[^]*Completed 2/);
  await checkPage(s.path('functions', 'shop-order'), 'function-runs');
  await page.locator('main input[name=q]').fill('MÜLLER');
  await page.keyboard.press('Enter');
  await page.waitForURL(/q=M/);
  assert.equal(await page.locator('#found tr').count(), 1);
  assert.match(await text(page, '#found'), /Failed[^]*"order":1008[^]*<b>declined<\/b>/);
  assert.match(await page.getByRole('link', { name: 'Rerun failed runs that match…' }).getAttribute('href'), /q=M/);

  await page.locator('#found a.id').click();
  assert.match(await text(page, '#step-c'), /<b>declined<\/b>\n +at charge \(\/app\/pay.js:7:11\)[^]*caused by connection reset/);
  await checkPage(new URL(page.url()).pathname, 'function-run-failed');
  await reloadUntil(page, '#mentioned', /order-1008/);
  assert.match(await page.locator('#mentioned a').first().getAttribute('href'), /workflows\/order-1008/);
  await page.locator('#step-s > summary').click();
  await page.locator('#step-s').getByRole('button', { name: 'Show all' }).click();
  await page.locator('#step-s').getByRole('button', { name: /more characters/ }).click();
  await page.locator('#step-s pre', { hasText: 'THE END' }).waitFor();

  declined = 0;
  await page.locator('#step-c').getByRole('link', { name: 'Rerun from this step…' }).click();
  await click(page, 'button', 'Rerun');
  await reloadUntil(page, 'main', /Completed[^]*It is a rerun of[^]*start[^]*kept/);
  assert.deepEqual(ran.toSorted(), [1007, 1008, 1009]);
  await close();
});

test('a function is paused and resumed, and its event waits meanwhile', async () => {
  const { page, close } = await open(s.path('functions', 'shop-order'));
  await click(page, 'link', 'Pause…');
  await page.getByLabel('Reason').fill('<i>migration</i>');
  await click(page, 'button', 'Pause');
  await page.getByRole('link', { name: 'Resume…' }).waitFor();
  await send({ name: 'order', data: { order: 1010 } });
  await reloadUntil(page, '#answer', /The function is paused; 1 event waits[^]*<i>migration<\/i>/);
  await checkPage(s.path('functions', 'shop-order'), 'function-paused');
  assert.ok(!ran.includes(1010));
  await click(page, 'link', 'Resume…');
  assert.match(await text(page), /held back 1 event/);
  await click(page, 'button', 'Resume');
  await reloadUntil(page, '#found', /Completed[^\n]*\n?[^]*"order":1010/);
  await close();
});

test('a run that is stuck has that word everywhere', async () => {
  const { page, close } = await open(s.path('events', sync));
  await reloadUntil(page, '#outcomes', /shop-sync Stuck/);
  await click(page, 'link', 'shop-sync');
  assert.match(await text(page), /Stuck[^]*push[^]*stuck, 5 attempts[^]*1 to 5[^]*CRM answered 401/);
  await checkPage(new URL(page.url()).pathname, 'function-run-stuck');
  for (const path of [`${s.path('functions', 'shop-sync')}?status=stuck`, `${s.path('function-runs')}?status=Stuck`]) {
    await page.goto(new URL(path, page.url()).href);
    assert.match(await text(page), /Stuck 1[^]*Stuck[^]*sync[^]*CRM answered 401/);
  }
  await checkPage(s.path('function-runs'), 'function-runs-all');
  await page.goto(new URL(s.path(), page.url()).href);
  await reloadUntil(page, '#problems', /Warning\s+1\s+Keeps failing: function shop-sync\s+.*CRM answered 401/);
  await close();
});

test('an event is found however its number was written, and its unknown field is pointed out', async () => {
  const lost = await send({ name: 'nobody', id: 'Invoice-7', payload: { order: 1 } });
  const { page, close } = await open(s.path('events'));
  for (const [search, expected] of [["event.data.order == '1007'", /"order":1007/], ['invoice-7', /unknown field payload/]]) {
    await page.getByLabel('Find events').fill(search);
    await click(page, 'button', 'Find');
    assert.match(await text(page, '#found'), expected);
  }
  await click(page, 'link', 'nobody');
  assert.match(await text(page), /Invoice-7[^]*an unknown field: payload[^]*Nothing was listening for it when it arrived/);
  await checkPage(s.path('events', lost), 'event-unknown-field');
  await close();
});
