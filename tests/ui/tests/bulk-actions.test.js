// Actions on many jobs and function runs: the filter, the count and a sample, the confirmation, the progress.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, test } from 'node:test';
import { checkPage, open, text, showAllFilters } from '../src/browser.js';
import { space } from '../src/space.js';
import { until } from '../src/until.js';

const s = await space('bulk-actions');
const HTTP = process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243';
const BASE = `/namespaces/${s.namespace}`;

// It answers as an SDK does, and fails with the error in the event until it is mended.
let isMended = false;
const app = createServer(async (request, response) => {
  const { event } = JSON.parse(Buffer.concat(await request.toArray()));
  const [status, body] = isMended ? [200, 'ok'] : [400, { name: 'Error', message: event.data.error }];
  response.writeHead(status, { 'x-inngest-sdk': 'js', 'x-inngest-no-retry': String(!isMended) }).end(JSON.stringify(body));
}).listen(0, '127.0.0.1');
await once(app, 'listening');
after(() => (app.close(), app.closeAllConnections(), s.close()));

async function post(path, body) {
  const reply = await fetch(`http://${HTTP}${path}`, { method: 'POST', headers: { 'x-inngest-env': s.namespace }, body: JSON.stringify(body) });
  assert.ok(reply.ok, path);
  return reply.json();
}
const call = (queue, operation, args = {}) => post(`/jobs/v1/${s.namespace}/${queue}/${operation}`, args);
const addFailed = (queue, count, error, finishedAt = Date.now()) =>
  call(queue, 'addMany', { jobs: Array(count).fill({ name: 'receipt', history: { state: 'failed', error, finishedAt } }) });
const click = (page, role, name) => page.getByRole(role, { name, exact: typeof name === 'string' }).first().click();
const address = (page) => page.url().replace(/^.*?\/\/[^/]*/, '');

async function find(page, label, typed) {
  await showAllFilters(page);
  await page.getByRole('search', { name: 'Filter' }).getByLabel(label, { exact: true }).fill(typed);
  await Promise.all([page.waitForEvent('load'), page.getByRole('search', { name: 'Filter' }).getByRole('button', { name: 'Find' }).click()]);
}

test("an operator retries yesterday's failed jobs with one error", async () => {
  const today = new Date().toLocaleDateString('sv', { timeZone: 'Europe/Berlin' });
  const yesterday = Date.parse(`${today}T11:00Z`) - 86_400_000;
  await addFailed('mail', 2, 'timeout', yesterday - 86_400_000);
  await addFailed('mail', 3, 'Timeout <b>after</b> 30 s', yesterday);
  await addFailed('mail', 14, 'no such mailbox', yesterday);
  await addFailed('mail', 5, 'timeout');

  const { page, close } = await open(`${BASE}/job-queues/mail?state=failed`);
  await find(page, 'Error', 'timeout');
  await click(page, 'link', 'Yesterday');
  await page.locator('main a[href*="act=retry-all"][href*="yesterday"]').first().click();
  assert.match(await text(page, '#selection'), /^The failed jobs of the queue mail, with the error timeout, ended from yesterday 00:00 until today 00:00:00/);
  // The script goes on with a count that takes long.
  await page.locator('#confirmation').waitFor();
  assert.equal((await text(page, '#sample')).match(/Timeout <b>after<\/b> 30 s/g).length, 3);
  await checkPage(address(page), 'bulk-action');

  await addFailed('mail', 1, 'timeout', yesterday);
  await page.getByLabel('Reason').fill('the mail server is back');
  await click(page, 'button', 'Retry 3 jobs');
  await page.waitForURL(/batch-operations/);
  await page.locator('#state').getByText('Completed').waitFor();
  assert.match(await text(page), /Retry 3 jobs[^]*Done\s+3\s+Failed\s+0\s+Skipped\s+0[^]*the mail server is back[^]*with the error timeout/);
  assert.equal((await call('mail', 'describe')).counts.waiting, 3);
  await checkPage(address(page), 'bulk-action-progress');
  await click(page, 'link', 'Bulk actions');
  await page.getByRole('link', { name: 'Retry 3 jobs of mail' }).waitFor();
  await close();
});

test('a time that cannot be read is an error at its field, and offers no button', async () => {
  await addFailed('times', 2, 'timeout');
  const { page, close } = await open(`${BASE}/job-queues/times/change?act=clean&after=soon`);
  assert.equal(await page.locator('#confirmation').count(), 0);
  assert.ok(await text(page, '#filter-after-error'));
  await find(page, 'From', 'in the last hour');
  await page.locator('#confirmation').waitFor();
  assert.match(await text(page), /Remove 2 jobs\?[^]*completed or failed jobs[^]*cannot be undone/);
  await click(page, 'link', 'Completed');
  await page.getByText('Nothing to do').waitFor();
  await close();
});

test('an operator replays the runs that have failed with one error', async () => {
  const url = `http://127.0.0.1:${app.address().port}/`;
  const functions = [{ id: 'shop-points', triggers: [{ event: 'paid' }], steps: { step: { runtime: { url } } } }];
  await post('/fn/register', { appName: 'shop', url, sdk: 'js:v4.24.0', functions });
  await post('/e/key', ['ledger is down', 'ledger is down', 'no such account'].map((error) => ({ name: 'paid', data: { error } })));
  const count = async (status) => {
    const reply = await fetch(`http://${HTTP}/api/v1${BASE}/function-runs?status=FUNCTION_RUN_STATUS_${status}`);
    return (await reply.json()).runs?.length;
  };
  await until(async () => (await count('FAILED')) === 3, 'three failed runs');
  isMended = true;

  const { page, close } = await open(`${BASE}/functions/shop-points?status=Failed`);
  await find(page, 'Error', 'Ledger');
  await page.locator('main a[href*="act=replay"][href*="Ledger"]').first().click();
  await checkPage(address(page), 'bulk-replay');
  const preview = page.url();
  await page.getByLabel('From the step').fill('charge');
  await click(page, 'button', 'Rerun 2 runs');
  assert.match(await page.getByRole('alert').innerText(), /no step "charge"/);
  await page.getByLabel('From the step').fill('');
  await click(page, 'button', 'Rerun 2 runs');
  await page.waitForURL(/batch-operations/);
  await until(async () => (await count('COMPLETED')) === 2, 'two replays');
  await page.goto(preview);
  await page.getByText('This leaves out 2 runs').waitFor();
  await page.getByRole('link', { name: 'Include all' }).click();
  await click(page, 'button', 'Rerun 2 runs');
  await until(async () => (await count('COMPLETED')) === 4, 'two forced replays');
  await close();
});

test("an operator changes a job's data, pauses a group and removes a scheduler", async () => {
  await call('one', 'add', { id: 'a', name: 'send', data: { to: 'ada' }, group: 'north' });
  await call('one', 'configureGroup', { id: 'north', limits: { concurrency: 2 } });
  await call('one', 'upsertScheduler', { id: 'nightly', everyMs: 3_600_000, job: { name: 'report' } });
  const change = `${BASE}/job-queues/one/change`;
  const { page, close } = await open(`${change}?act=change-data&id=a`);
  assert.equal(await page.getByLabel('Data', { exact: true }).inputValue(), '{"to":"ada"}');
  await page.getByLabel('Data', { exact: true }).fill('{"to": ');
  await click(page, 'button', 'Edit data');
  await page.locator('#data-error').waitFor();
  await page.getByLabel('Data', { exact: true }).fill('{"to": "grace"}');
  await click(page, 'button', 'Edit data');
  await page.waitForURL(/jobs\/a$/);
  assert.deepEqual((await call('one', 'get', { ids: ['a'] })).jobs[0].data, { to: 'grace' });

  for (const [query, button, end] of [['pause-group&group=north', 'Pause the group', /groups$/], ['remove-scheduler&id=nightly', 'Remove the scheduler', /schedulers$/]]) {
    await page.goto(new URL(`${change}?act=${query}`, page.url()).href);
    await click(page, 'button', button);
    await page.waitForURL(end);
  }
  const [group] = (await call('one', 'groups')).groups;
  assert.deepEqual([group.paused, group.limits.concurrency], [true, 2]);
  assert.deepEqual((await call('one', 'schedulers')).schedulers, []);
  await close();
});
