// Batch operations: how far each has got, and how it is stopped.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { checkPage, open, reloadUntil } from '../src/browser.js';
import { space } from '../src/space.js';

let s;
before(async () => {
  s = await space('batch');
  for (let i = 0; i < 5; i++) await s.start(`order-${i}`);
});
after(() => s.close());

const start = async (request) => {
  const jobId = randomUUID();
  await s.service.startBatchOperation({ namespace: s.namespace, jobId, reason: 'why <not>?', ...request });
  return jobId;
};

test('without any, the page says where they begin', async () => {
  const other = await space('batch-none');
  const { page, close } = await open(other.path('batch-operations'));
  assert.match(await page.innerText('.none'), /No bulk actions yet/);
  await checkPage(other.path('batch-operations'), 'batches-none');
  await close();
  await other.close();
});

test('a running operation is stopped halfway, with a reason', async () => {
  const id = await start({
    visibilityQuery: "WorkflowType = 'OrderPayment'",
    // The first workflow is canceled at once, and the second one is due after the test.
    maxOperationsPerSecond: 0.001,
    cancellationOperation: { identity: 'oncall' },
  });
  const path = s.path(`batch-operations/${id}`);
  const { page, close } = await open(path);
  await reloadUntil(page, '#progress', /Done\s+1\s/);
  assert.match(await page.innerText('#progress'), /Left\s+4.*by oncall.*why <not>\?/s);
  assert.match(await page.title(), /^1 of 5: Cancel 5 workflows/);
  await checkPage(path, 'batch-running');
  await page.click('text=Stop…');
  await page.click('text=Stop it');
  assert.match(await page.innerText('main'), /The server records a reason/);
  await page.fill('[name=reason]', 'enough');
  await page.click('text=Stop it');
  await page.waitForURL((url) => !url.pathname.endsWith('/stop'));
  await reloadUntil(page, '#state', /Stopped/);
  await close();
});

test('the list has all operations, the newest first', async () => {
  const id = await start({
    executions: [{ workflowId: 'order-0' }, { workflowId: 'a/b ?' }],
    signalOperation: { signal: 'pay', identity: 'oncall' },
  });
  const { page, close } = await open(s.path('batch-operations'));
  await reloadUntil(page, '#rows tr:first-child', /Completed/);
  assert.match(await page.innerText('#rows tr:first-child'), /Signal 2 workflows\s+why <not>\?/);
  await page.click('#rows a');
  assert.ok(page.url().endsWith(`/batch-operations/${id}`));
  assert.match(await page.innerText('main'), /a\/b \?/);
  await close();
  await checkPage(s.path('batch-operations'), 'batches');
});
