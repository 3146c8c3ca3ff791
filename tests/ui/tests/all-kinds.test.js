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
  await reloadUntil(page, '#problems, #notes', /2 jobs.*<b>no mailbox<\/b>.*reports/s);
  assert.equal(await text(page, 'h1'), '1 thing needs attention');
  assert.equal(await text(page, '.nav [href$="job-queues"] .n'), '1');
  assert.equal(await page.getByRole('img', { name: 'Failed jobs, last three hours: 2' }).count(), 1);
  assert.doesNotMatch(await text(page), /workflow|function/i);
  await page.getByRole('link', { name: 'Retry all…' }).click();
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
  for (const row of [/inventory\s+Cron workflow/, /shop-cleanup\s+Cron function/, /digest\s+Job scheduler of mail/]) {
    await reloadUntil(page, '#recurring tr', new RegExp(`${row.source}\\s+0 6 1 7 \\*[^:]*08:00`));
  }
  await page.getByLabel('Part of an id').fill('CLEAN');
  await page.getByRole('button', { name: 'Find' }).click();
  await page.waitForURL(/CLEAN/);
  await reloadUntil(page, '#recurring tr', /shop-cleanup/);
  assert.equal(await page.locator('#recurring tbody tr').count(), 1);
  await close();
  await checkPage(s.path('schedules'), 'schedules-of-all-kinds');
  await checkPage(s.path(), 'overview-of-all-kinds');
});
