// Task queues and workers: what is wrong first, then the longest wait.

import assert from 'node:assert/strict';
import test, { after, before } from 'node:test';
import { checkPage, open, reloadUntil, text } from '../src/browser.js';
import { COMPLETE, space } from '../src/space.js';
import { until } from '../src/until.js';

let s;
before(async () => { s = await space('queues'); });
after(() => s.close());

const row = (page, name) => page.locator('#queues tr', { has: page.getByRole('link', { name, exact: true }) });

test('a queue without a worker comes first, with what to do', async () => {
  await s.start('order-1', { queue: 'payments' });
  await s.work(COMPLETE, 'payments');
  await s.start('invoice-1', { queue: 'invoices' });
  await s.start('invoice-2', { queue: 'invoices' });
  const { page, close } = await open(s.path('task-queues'));
  assert.match(await text(page, '.why'), /No worker polls invoices for workflow tasks.*2 tasks are waiting/s);
  assert.match(await text(page, '.why'), /Start a worker for invoices in the namespace queues-/);
  assert.match(await row(page, 'invoices').innerText(), /2.*none.*no worker for workflow tasks/s);
  assert.match(await page.title(), /^1 without a worker/);
  await close();
  await checkPage(s.path('task-queues'), 'queues');
  await checkPage(s.path('task-queues', 'invoices'), 'queue');
});

test('a typo in the name of a queue is found', async () => {
  await s.start('parcel-1', { queue: 'parcles' });
  const polling = s.work([], 'parcels');
  const { page, close } = await open(s.path('task-queues', 'parcles'));
  await reloadUntil(page, '.why', /Workers poll parcels, which has a similar name/);
  await s.start('parcel-2', { queue: 'parcels' });
  await polling;
  await close();
});

test('workflows are stuck if the workers of their queue have another build', async () => {
  const version = { deploymentName: 'shop', buildId: 'gone' };
  const poll = { taskQueue: { name: 'shop' }, deploymentOptions: { ...version, workerVersioningMode: 2 }, identity: 'gone' };
  const polling = s.poll('pollWorkflowTaskQueue', poll);
  await until(() => s.service.describeWorkerDeploymentVersion({ namespace: s.namespace, deploymentVersion: version }).catch(() => false));
  await s.start('served', { queue: 'shop' });
  await s.work([], 'shop');
  await s.service.setWorkerDeploymentCurrentVersion({ namespace: s.namespace, ...version });
  await s.start('taken', { queue: 'shop' });
  await polling;
  await s.service.terminateWorkflowExecution({ namespace: s.namespace, workflowExecution: { workflowId: 'taken' } });
  await s.service.shutdownWorker({ namespace: s.namespace, taskQueue: 'shop', identity: 'gone' });
  await s.start('waiting', { queue: 'shop' });

  const { page, close } = await open(s.path('task-queues', 'shop'));
  await reloadUntil(page, '#wrong', /No worker of the build shop.gone is polling shop; 1 workflow is waiting/);
  assert.equal((await s.statuses("SteadfastStuck = true AND TaskQueue = 'shop'")).length, 1);
  await close();
});

test('workers show their busy slots, CPU and build', async () => {
  const slots = { currentUsedSlots: 31, currentAvailableSlots: 169, lastIntervalProcessedTasks: 141 };
  await s.service.recordWorkerHeartbeat({
    namespace: s.namespace,
    identity: 'payments-6f7c9-k2x',
    workerHeartbeat: [{
      workerInstanceKey: 'a',
      workerIdentity: 'payments-6f7c9-k2x',
      taskQueue: 'payments',
      status: 1,
      sdkName: 'temporal-typescript',
      sdkVersion: '1.24.0',
      heartbeatTime: { seconds: Math.floor(Date.now() / 1000) },
      activityTaskSlotsInfo: slots,
      hostInfo: { currentHostCpuUsage: 0.12 },
      deploymentVersion: { deploymentName: 'payments', buildId: '2026.03.16-4' },
    }, {
      workerInstanceKey: 'b',
      workerIdentity: 'gone',
      taskQueue: 'payments-of-last-year',
      heartbeatTime: { seconds: Math.floor(Date.now() / 1000) - 200 },
    }],
  });
  const { page, close } = await open(s.path('task-queues', 'payments'));
  const worker = page.locator('#workers tr', { hasText: 'payments-6f7c9-k2x' });
  assert.match(await worker.innerText(), /2026\.03\.16-4.*31 of 200.*12 %.*141.*now/s);
  await close();
  await checkPage(s.path('task-queues'), 'workers');
});

test('the limit of a queue can be changed', async () => {
  const { page, close } = await open(s.path('task-queues', 'mail'));
  await page.locator('tr', { hasText: 'activities' }).getByRole('link', { name: 'Change limit…' }).click();
  await page.getByLabel('Tasks per second', { exact: true }).fill('many');
  await page.getByLabel('Reason').fill('the provider allows no more');
  await page.getByRole('button', { name: 'Save' }).click();
  assert.match(await text(page, '.err'), /must be a number/);
  await page.getByLabel('Tasks per second', { exact: true }).fill('50');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.waitForURL(/task-queues\/mail$/);
  assert.match(await text(page, 'tr:has-text("activities")'), /50 per second/);
  await page.locator('tr', { hasText: 'activities' }).getByRole('link', { name: 'Change limit…' }).click();
  assert.match(await text(page), /Last change.*the provider allows no more/s);
  await page.getByLabel('Tasks per second', { exact: true }).fill('');
  await page.getByRole('button', { name: 'Save' }).click();
  assert.doesNotMatch(await text(page, 'tr:has-text("activities")'), /per second/);
  await close();
});
