// Job queues: why a job does not run, and everything that one can do with it.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkPage, open, text } from '../src/browser.js';
import { space } from '../src/space.js';
import { until } from '../src/until.js';

const s = await space('job-queues');
after(() => s.close());
const HTTP = process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243';
const QUEUES = `/namespaces/${s.namespace}/job-queues`;

async function call(queue, operation, args) {
  const reply = await fetch(`http://${HTTP}/jobs/v1/${s.namespace}/${encodeURIComponent(queue)}/${operation}`, { method: 'POST', body: JSON.stringify(args) });
  assert.ok(reply.ok, operation);
  return reply.json();
}

/// Adds a job, takes it, and makes these reports.
async function work(queue, job, ...reports) {
  const { id } = await call(queue, 'add', { ...job, lifo: true });
  await call(queue, 'take', { token: 't', worker: 'exports-2', lockMs: 3_600_000 });
  for (const [operation, args] of reports) await call(queue, operation, { id, ...args });
}

test('the pages say why each job is where it is', async () => {
  const full = ['fail', { error: 'ENOSPC: <b>no space</b> left', stackTraces: ['Error: ENOSPC\n    at write (export.js:7)'] }];
  await work('exports', { id: 'done', name: 'exportOrders' }, ['complete', { result: { rows: 12 } }]);
  await work('exports', { id: 'failed', name: 'exportOrders', data: { shop: 'Nord' } }, ['log', { line: 'opened the file' }], full);
  await work('exports', { id: 'again', name: 'sendMail', attempts: 5, backoff: { delayMs: 3_600_000 } }, full);
  await work('exports', { id: 'busy', name: 'exportOrders' }, ['progress', { progress: 64 }]);
  const child = { id: '../<i>', name: 'resize', queue: 'a/b <i>', parent: { queue: 'exports', id: 'parent' } };
  await call('exports', 'addMany', { jobs: [{ id: 'parent', name: 'report', waitsForChildren: true }, child, { id: 'next', name: 'remind' }] });
  await call('exports', 'configure', { set: { concurrency: 1 } });

  const { page, close } = await open(QUEUES);
  assert.match(await text(page), /a\/b <i>\D+1\s+0\s+0\s+0\s+0\s+0\s+exports\D+1\s+1\s+1\s+1\s+1\s+1/);
  await page.getByRole('link', { name: 'exports' }).click();
  await page.getByLabel('Text', { exact: true }).fill('nord');
  await page.getByRole('search', { name: 'Filter' }).getByRole('button', { name: 'Find' }).click();
  await page.waitForURL(/q=nord/);
  assert.equal(await page.locator('#rows tr').count(), 1);
  for (const [id, answer] of Object.entries({
    failed: /failed after 1 attempt: ENOSPC: <b>no space<\/b> left.*export\.js:7.*Nord.*opened the file/s,
    again: /attempt 1 of 5 failed.*The next one waits until /s,
    busy: /64%.*The worker exports-2 has had it/s,
    next: /allows 1 job at a time, and has 1/,
    done: /Completed.*"rows": 12/s,
    parent: /waits for its child resize/,
  })) {
    await page.goto(new URL(`${QUEUES}/exports/jobs/${id}`, page.url()).href);
    assert.match(await text(page), answer);
  }
  await page.getByRole('link', { name: 'resize ../<i>' }).click();
  await page.getByRole('heading', { name: 'resize' }).waitFor();
  // After a start, the server gives workers 30 seconds to connect.
  await until(async () => (await page.reload(), (await text(page)).includes('No worker is connected')), 'the missing worker');
  await close();
  await checkPage(QUEUES, 'job-queues');
  await checkPage(`${QUEUES}/exports`, 'job-queue');
  await checkPage(`${QUEUES}/exports/jobs/failed`, 'job-of-queue');
});

test('an operator retries, promotes, removes, pauses and adds', async () => {
  for (const id of ['a', 'b', 'c']) await work('mail', { id, name: 'send' }, ['fail', { error: 'no' }]);
  await call('mail', 'addMany', { jobs: Array(250).fill({ name: 'later', delayMs: 3_600_000 }) });
  const counts = async () => (({ waiting, delayed, failed }) => [waiting, delayed, failed])((await call('mail', 'describe')).counts);
  const { page, close } = await open(`${QUEUES}/mail?state=failed`);
  const confirm = async (name, role = 'link', ids = []) => {
    await page.getByRole(role, { name: `${name}…` }).click();
    const button = page.getByRole('button', { name: ids.length > 1 ? `${name} ${ids.length} jobs` : name, exact: true });
    await button.waitFor();
    assert.deepEqual((await page.locator('#jobs a').allInnerTexts()).sort(), ids);
    await button.click();
    await page.waitForURL(/\/mail$/);
  };
  for (const id of ['a', 'b']) await page.getByLabel(`Select ${id}`, { exact: true }).check();
  await confirm('Retry', 'button', ['a', 'b']);
  assert.deepEqual(await counts(), [2, 250, 1]);
  await page.getByRole('link', { name: 'Promote all delayed…' }).click();
  await page.getByRole('button', { name: 'Promote 250 jobs' }).click();
  await page.waitForURL(/batch-operations/);
  await until(async () => (await counts())[1] === 0, 'the promotion');
  await page.goto(new URL(`${QUEUES}/mail`, page.url()).href);
  await confirm('Pause');
  assert.match(await text(page), /The queue mail is paused/);

  await page.getByRole('link', { name: 'Add a job…' }).click();
  await page.getByLabel('Name').fill('byHand');
  await page.getByLabel('Data').fill('{');
  await page.getByRole('button', { name: 'Add' }).click();
  assert.match(await page.innerText('.field:has([name=data])'), /This is not JSON/);
  await page.getByLabel('Data').fill('[1]');
  await page.getByRole('button', { name: 'Add' }).click();
  await page.waitForURL(/jobs\/254$/);
  await confirm('Remove', 'link', ['254']);
  assert.deepEqual(await counts(), [252, 0, 1]);
  await close();
});

test('a log is followed live as plain text, also while it loses its first lines, until the job is terminated', async () => {
  await work('logs', { id: 'dump' }, ['log', { line: '\u001b[32m<b>one</b>\u001b[0m' }]);
  const { page, close } = await open(`${QUEUES}/logs/jobs/dump`);
  await page.getByRole('link', { name: 'Follow' }).click();
  await page.locator('#log[data-follow]').waitFor();
  await call('logs', 'log', { id: 'dump', line: '<i>two</i>\n1%\r100%', keep: 1 });
  const other = await page.context().newPage();
  await other.goto(page.url().replace(/\/log$/, ''));
  await other.getByRole('link', { name: 'Terminate…' }).click();
  await other.getByRole('button', { name: 'Terminate' }).click();
  await page.locator('#log:not([data-follow])').waitFor();
  assert.equal(await page.locator('#log').textContent(), '<b>one</b>\n<i>two</i>\n100%\n');
  assert.match(await text(page, '#head'), /Failed/);
  await close();
});
