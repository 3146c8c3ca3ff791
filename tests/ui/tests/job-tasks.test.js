// The daily tasks with jobs: to find one, to read why it has failed, to follow a flow, and to look after groups, schedulers and workers.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { UI, checkPage, open, reloadUntil, text, showAllFilters } from '../src/browser.js';
import { HOSTILE, space } from '../src/space.js';
import { until } from '../src/until.js';

const s = await space('job-tasks');
after(() => s.close());
const HTTP = process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243';
const HOUR = 3_600_000;
const pathOf = (queue, ...rest) => s.path('job-queues', queue, ...rest);

async function call(queue, operation, args = {}) {
  const reply = await fetch(`http://${HTTP}/jobs/v1/${s.namespace}/${encodeURIComponent(queue)}/${operation}`, { method: 'POST', body: JSON.stringify(args) });
  assert.ok(reply.ok, operation);
  return reply.json();
}

async function endNext(queue, operation, args) {
  const { jobs } = await call(queue, 'take', { token: 't', worker: 'mail-2' });
  await call(queue, operation, { id: jobs[0].id, ...args });
}

async function find(page, fields) {
  await showAllFilters(page);
  const form = page.getByRole('search', { name: 'Filter' });
  for (const [label, value] of Object.entries(fields)) await form.getByLabel(label, { exact: true }).fill(value);
  await Promise.all([page.waitForEvent('load'), form.getByRole('button', { name: 'Find' }).click()]);
  return page.locator('#rows td .id').allInnerTexts();
}

test("an operator retries yesterday's jobs with one error, and no others", async () => {
  const failed = (id, error, hours) => ({ id, name: 'receipt', history: { state: 'failed', error, attemptsMade: 1, finishedAt: Date.now() - hours * HOUR } });
  const jobs = [failed('old', 'no mailbox al@example.com', 80), failed('ada', 'no mailbox ada@example.com', 30), failed('bo', 'no mailbox bo@example.org', 29)];
  await call('mail', 'addMany', { jobs: [...jobs, failed('slow', 'timeout', 28), failed('new', 'no mailbox cy@example.com', 1)] });
  const { page, close } = await open(s.path('job-queues'));
  await reloadUntil(page, '#rows', /mail\s+jobs have failed/);
  await page.goto(`${UI}${pathOf('mail')}?state=failed`);
  assert.match(await text(page, '#errors'), /4\s+no mailbox #.*1\s+timeout/s);
  await page.locator('#errors').getByRole('link', { name: 'no mailbox #' }).click();
  await page.waitForURL(/error=/);
  assert.deepEqual(await find(page, { From: '2 days ago', Until: '1 day ago' }), ['bo', 'ada']);
  await page.getByRole('link', { name: 'Retry matching failed…' }).click();
  await page.getByRole('button', { name: 'Retry 2 jobs' }).click();
  await until(async () => (await call('mail', 'describe')).counts.waiting === 2, 'the retry');
  assert.deepEqual((await call('mail', 'list', { state: 'waiting' })).jobs.map((job) => job.id), ['ada', 'bo']);
  await close();
  await checkPage(`${pathOf('mail')}?state=failed`, 'jobs-failed');
});

test('the oldest job of a long queue is found by its id, a part of it, and decoded text', async () => {
  const body = '{"id": "Welcome-48339", "data": {"name": "M\\u00fcller"}}';
  await fetch(`http://${HTTP}/jobs/v1/${s.namespace}/news/add`, { method: 'POST', body });
  await call('news', 'addMany', { jobs: Array(6000).fill({ name: 'news' }) });
  const { page, close } = await open(pathOf('news'));
  assert.deepEqual(await find(page, { Text: 'Welcome-48339' }), ['Welcome-48339']);
  for (const fields of [{ Text: 'MÜLLER' }, { Text: '', Id: 'welcome-4' }]) {
    await find(page, fields);
    await page.locator('#rows').getByText('Welcome-48339').waitFor();
  }
  await close();
});

test("a job's page has its attempts and its links, and its data can be changed", async () => {
  await s.start('order-1009');
  await call('labels', 'add', { name: 'print', attempts: 2, data: { order: 'order-1009' } });
  const stackTraces = ['Error: no paper\n    at print (label.js:7)', 'Error: no ink\n    at print (label.js:9)\n    at run (node_modules/bullmq/worker.js:1)'];
  await endNext('labels', 'fail', { error: 'no paper', stackTraces: stackTraces.slice(0, 1) });
  await endNext('labels', 'fail', { error: 'no ink', stackTraces });
  await checkPage(pathOf('labels', 'jobs', '1'), 'job-attempts');
  const { page, close } = await open(pathOf('labels', 'jobs', '1'));
  assert.match(await text(page, '.attempts'), /Attempt 2\s+Failed.*mail-2.*no ink\n {4}at print \(label\.js:9\).*Attempt 1\s+Failed.*no paper/s);
  await reloadUntil(page, '#mentioned', /order-1009/);
  assert.match(await page.locator('#mentioned a').getAttribute('href'), /workflows\/order-1009/);
  await page.getByRole('link', { name: 'Edit data…' }).click();
  await page.getByLabel('Data').fill('{"order": 7}');
  await page.getByRole('button', { name: 'Edit data' }).click();
  await page.waitForURL(/jobs\/1$/);
  assert.deepEqual((await call('labels', 'get', { ids: ['1'] })).jobs[0].data, { order: 7 });
  await close();
});

test('a dead flow is a tree, and its root has the button that mends it', async () => {
  const child = (queue, id, name, parent, more) => ({ queue, id, name, parent: { queue: 'reports', id: parent }, ...more });
  const jobs = [
    { id: 'root', name: 'report', waitsForChildren: true },
    child('reports', 'p1', 'page', 'root', { waitsForChildren: true }),
    child('images', 'i1', 'resize', 'p1'),
    child('images', 'i2', HOSTILE[0], 'p1'),
  ];
  await call('reports', 'addMany', { jobs });
  await endNext('images', 'fail', { error: 'no space' });
  await endNext('images', 'complete');
  await checkPage(pathOf('reports', 'jobs', 'root'), 'job-flow');
  const { page, close } = await open(pathOf('images', 'jobs', 'i1'));
  const tree = /Waiting for children\s+report root.*page p1.*Failed\s+resize i1 in images no space.*Completed\s+<b>/s;
  assert.match(await text(page, '.tree'), tree);
  await page.locator('.tree').getByRole('link', { name: 'report root' }).click();
  await page.waitForURL(/root$/);
  assert.match(await text(page, '.tree'), tree);
  await page.locator('#answer').getByRole('link', { name: /Retry/ }).click();
  await page.getByRole('button', { name: 'Retry', exact: true }).click();
  await until(async () => (await call('images', 'describe')).counts.waiting === 1, 'the retry');
  await close();
});

test('groups, schedulers and workers have pages', async () => {
  await call('hooks', 'configureGroup', { id: HOSTILE[0], limits: { concurrency: 1 } });
  await call('hooks', 'addMany', { jobs: Array(3).fill({ name: 'deliver', group: HOSTILE[0] }) });
  await call('hooks', 'take', { token: 't', worker: 'hooks-1', lockMs: HOUR });
  await call('hooks', 'upsertScheduler', { id: HOSTILE[1], pattern: '0 6 1 7 *', timeZone: 'Europe/Berlin', job: { name: 'digest' } });
  await call('hooks', 'attend', { client: { id: 'c1', name: 'hooks-1', isWorker: true } });
  const { page, close } = await open(pathOf('hooks', 'workers'));
  assert.match(await text(page, '#workers'), /hooks-1\s+c1\s+1.*deliver 1\s+hooks-1/s);
  for (const part of ['workers', 'groups', 'schedulers']) await checkPage(pathOf('hooks', part), `job-${part}`);

  await page.goto(UI + pathOf('hooks'));
  await page.locator('#answer').getByRole('link', { name: HOSTILE[0] }).click();
  assert.match(await text(page, '#rows:has-text("at a time")'), /At its concurrency limit\s+2\s+1\s+1 at a time/);
  await page.getByRole('link', { name: 'Pause the group…' }).click();
  await page.getByRole('button', { name: 'Pause the group' }).click();
  await page.locator('#rows').getByText('Paused').waitFor();

  await page.getByRole('link', { name: 'Schedulers 1' }).click();
  assert.match(await text(page, '#rows:has-text("digest")'), /0 6 1 7 \* in Europe\/Berlin.*06:00, then 1 Jul \d+ 06:00/s);
  await page.getByRole('link', { name: 'Remove the scheduler…' }).click();
  await page.getByRole('button', { name: 'Remove the scheduler' }).click();
  await page.getByText('No schedulers').waitFor();
  await close();
});
