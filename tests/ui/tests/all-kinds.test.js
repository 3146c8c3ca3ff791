// The overview, Schedules and "Queues and workers" have jobs and functions beside workflows.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { checkPage, open, reloadUntil, text } from '../src/browser.js';
import { space } from '../src/space.js';

const s = await space('all-kinds');
after(() => s.close());
const HTTP = process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243';

async function post(path, body, headers) {
  const reply = await fetch(`http://${HTTP}${path}`, { method: 'POST', body: JSON.stringify(body), headers });
  assert.ok(reply.ok, path);
  return reply.json();
}
const jobs = (queue, operation, args = {}) => post(`/jobs/v1/${s.namespace}/${queue}/${operation}`, args);

test('the overview shows failed jobs, and only the kinds that the namespace uses', async () => {
  for (const name of ['ann', 'bob']) {
    const { id } = await jobs('mail', 'add');
    await jobs('mail', 'take', { token: 't' });
    await jobs('mail', 'fail', { id, token: 't', error: `<b>no mailbox</b> ${name}@example.com` });
  }
  await jobs('reports', 'pause');
  await jobs('reports', 'add');
  const { page, close } = await open(s.path());
  await reloadUntil(page, '#problems, #notes', /2\s+Failed: job queue mail.*<b>no mailbox<\/b>.*reports/s);
  assert.equal(await text(page, 'h1'), '1 thing needs attention');
  assert.equal(await text(page, '.nav [href$="job-queues"] .n'), '1');
  assert.equal(await page.getByRole('img', { name: 'Failed jobs, last three hours: 2' }).count(), 1);
  assert.doesNotMatch(await text(page), /workflow|function/i);
  await page.getByRole('link', { name: 'Retry these…' }).click();
  assert.match(await text(page), /2 (failed )?jobs/);
  await close();
});

test('Queues and workers has the job queues', async () => {
  const { page, close } = await open(s.path('task-queues'));
  await reloadUntil(page, '#job-queues', /mail\s+Jobs have failed.*reports\s+Paused/s);
  await close();
  await checkPage(s.path('task-queues'), 'queues-with-jobs');
});

test('Schedules has all that recurs, with the next time of each', async () => {
  const yearly = '0 6 1 7 *';
  await jobs('mail', 'upsertScheduler', { id: 'digest', pattern: yearly, job: {} });
  await s.service.startWorkflowExecution({
    namespace: s.namespace, workflowId: 'inventory', workflowType: { name: 'Count' }, taskQueue: { name: 'q' }, requestId: randomUUID(), cronSchedule: yearly,
  });
  const url = `http://${HTTP}/no-app`;
  const functions = [{ id: 'shop-cleanup', triggers: [{ cron: yearly }], steps: { step: { runtime: { url } } } }];
  await post('/fn/register', { appName: 'shop', url, functions }, { 'x-inngest-env': s.namespace });
  const { page, close } = await open(s.path('schedules'));
  for (const [id, kind] of [['inventory', 'cron workflow'], ['shop-cleanup', 'cron function'], ['digest', 'job scheduler of mail']]) {
    await reloadUntil(page, `#schedules tr:has-text("${id}")`, new RegExp(`${kind}.*06:00.*08:00`, 's'));
  }
  await page.getByLabel('Part of an id').fill('CLEAN');
  await page.getByRole('button', { name: 'Find' }).click();
  await page.waitForURL(/CLEAN/);
  await reloadUntil(page, '#schedules tr', /shop-cleanup/);
  assert.equal(await page.locator('#schedules tr').count(), 1);
  await close();
  await checkPage(s.path('schedules'), 'schedules-of-all-kinds');
  await checkPage(s.path(), 'overview-of-all-kinds');
});

test('all kinds are paused together, and each has a page to which its origin leads', async () => {
  const { page, close } = await open(s.path('schedules'));
  await page.getByLabel('Select all').check();
  await page.getByRole('button', { name: 'Pause…' }).click();
  await page.getByRole('button', { name: 'Pause 3 schedules' }).click();
  await page.waitForURL(/\/schedules$/);
  for (const [origin, name] of [['workflows/inventory', '0 6 1 7 *'], ['functions/shop-cleanup', 'Recent cron runs'], ['job-queues/mail/schedulers', 'digest']]) {
    await page.goto(new URL(s.path(origin), page.url()).href);
    await page.getByRole('link', { name }).click();
    await page.getByText('None while it is paused').waitFor();
  }
  await page.getByRole('link', { name: 'Set…' }).click();
  await page.getByLabel('Grace period').fill('90 min');
  await page.getByRole('button', { name: 'Set the grace period' }).click();
  await page.waitForURL(/schedulers\/digest$/);
  assert.match(await text(page, '#about'), /Grace period\s+1 h 30 min/);
  await close();
});
