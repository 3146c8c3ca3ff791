// What the tests of the page of a workflow share: a worker with a task queue of its own, and ways to start and watch workflows.

import { randomUUID } from 'node:crypto';
import { after, before } from 'node:test';
import { Client, Connection } from '@temporalio/client';
import { open } from './browser.js';
import { ADDRESS } from './space.js';
import { PATIENCE_MS, until as untilHolds } from './until.js';
import { startWorker } from './worker.js';

export const taskQueue = `ui-${randomUUID()}`;
export let client;
let worker;

before(async () => {
  client = new Client({ connection: await Connection.connect({ address: ADDRESS, connectTimeout: PATIENCE_MS }) });
  worker = await startWorker(taskQueue);
});
after(async () => {
  await worker?.stop();
  await client?.connection.close();
});

export const start = (type, ...args) => startAs(type, `${type}-${randomUUID()}`, ...args);
export const startAs = (type, workflowId, ...args) => client.workflow.start(type, { taskQueue, workflowId, args, workflowTaskTimeout: PATIENCE_MS });
export const address = (handle, rest = '') => `/namespaces/default/workflows/${encodeURIComponent(handle.workflowId)}${rest}`;

/// Waits until the server says that the workflow is as the test needs it.
export const until = (handle, holds) =>
  untilHolds(async () => {
    const { raw } = await handle.describe();
    return holds(raw) && raw;
  }, `the state of ${handle.workflowId}`);

/// An application for a loan that waits for the decision.
export async function loan() {
  const handle = await start('LoanApproval', { applicant: randomUUID(), cents: 2500000 });
  await untilHolds(async () => (await handle.fetchHistory()).events.some((event) => event.timerStartedEventAttributes), 'the wait for the decision');
  return handle;
}

/// An order whose activity `reserveStock` keeps failing. It waits 20 minutes for its sixth attempt, so that none runs while a test acts.
export async function stuck() {
  const handle = await start('OrderPayment', { order: 'backordered', customer: '9007199254740993' });
  await until(handle, (raw) => raw.pendingActivities?.some((activity) => activity.attempt > 5));
  return handle;
}

/// Opens the page of the workflow and chooses an action there.
export async function choose(handle, action) {
  const opened = await open(address(handle));
  await opened.page.getByText('Actions', { exact: true }).click();
  await opened.page.locator('#actions').getByText(action, { exact: true }).click();
  return opened;
}
