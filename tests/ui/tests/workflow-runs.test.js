// New runs: reset, start again, and start; and how a run is executed.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import test from 'node:test';
import { open, UI } from '../src/browser.js';
import { address, choose, client, loan, start, taskQueue } from '../src/stage.js';

test('reset: earlier steps are kept, and the chosen one runs again', async () => {
  const handle = await start('TripBooking', { trip: '7f21' });
  await handle.result().catch(() => {});
  const { page, close } = await open(address(handle, `/${handle.firstExecutionRunId}/reset`));
  const row = (name) => page.locator('tr', { hasText: name });
  assert.match(await row('bookHotel').innerText(), /H-99231[\s\S]*kept/);
  assert.match(await row('cancelHotel').innerText(), /BookingLocked[\s\S]*runs again/);
  // The script sends the form when the choice changes.
  await page.waitForLoadState();
  await page.getByLabel('Before bookHotel').check();
  await row('bookHotel').getByText('runs again').waitFor();
  assert.match(await row('bookFlight').innerText(), /kept/);
  await page.getByLabel('Reason').fill('the hotel is free again');
  await page.getByRole('button', { name: 'Reset to that step' }).click();
  await page.locator('#relations').getByText('Reset from run').waitFor();
  assert.equal(await page.locator('#workflow-code.failed, .ev .is-bad:text("WorkflowTaskFailed")').count(), 0);
  const run = await page.locator('main').getAttribute('data-run-id');
  assert.notEqual(run, handle.firstExecutionRunId);
  await client.workflow.getHandle(handle.workflowId, run).result().catch(() => {});
  const history = await client.workflow.getHandle(handle.workflowId, run).fetchHistory();
  const scheduled = history.events.map((event) => event.activityTaskScheduledEventAttributes?.activityType.name).filter(Boolean);
  assert.deepEqual(scheduled, ['bookFlight', 'bookHotel', 'bookCar', 'cancelHotel']);
  await page.locator('#relations').getByRole('link', { name: handle.firstExecutionRunId }).click();
  await page.locator('#relations').getByRole('link', { name: run }).waitFor();
  await close();
});

test('start again: an open run is replaced, but only the one that the form names', async () => {
  const mistyped = () => client.workflow.start('Echo', { taskQueue: 'mistyped', workflowId: randomUUID() });
  const [first, second] = [await mistyped(), await mistyped()];
  const { page, close } = await open(`/namespaces/default/start-workflow?from=${first.workflowId}&queue=${taskQueue}&delay=1h`);
  // A link cannot hide a value: only a visible field can be cleared.
  await page.getByLabel('Start delay').clear();
  assert.equal((await fetch(page.url().replace('delay=', `delay=${'+'.repeat(200)}`))).status, 400);
  const indented = encodeURIComponent('[\r\n        1]');
  for (const path of [`workflows/${first.workflowId}/${first.firstExecutionRunId}/query?more=1&input=`, 'workflows?q=', 'schedules?q=']) {
    assert.ok((await fetch(`${UI}/namespaces/default/${path}${indented}`, { redirect: 'manual' })).status < 400, path);
  }
  const replace = page.getByRole('button', { name: 'Terminate it and start again' });
  await page.getByLabel('Workflow id').fill(second.workflowId);
  await replace.click();
  await page.getByText(`${second.workflowId} is still running`).waitFor();
  await replace.click();
  await page.locator('#facts').getByText(taskQueue).waitFor();
  const old = await client.workflow.getHandle(second.workflowId, second.firstExecutionRunId).describe();
  assert.equal(old.status.name, 'TERMINATED');
  await first.terminate();
  await close();
});

test('start again: the input is the same, byte for byte, unless somebody changes it', async () => {
  const handle = await start('Echo', { id: 1 }, 'second');
  await handle.result();
  const { page, close } = await choose(handle, 'Start again…');
  assert.equal(await page.getByLabel('Argument 2').inputValue(), '"second"');
  await page.getByLabel('Argument 1').fill('{"id":  9007199254740993, "total": 12.00}');
  await page.getByRole('button', { name: 'Add argument' }).click();
  await page.getByLabel('Argument 3').fill('3');
  await page.getByLabel('Workflow id').fill(`${handle.workflowId}-again`);
  await page.getByRole('button', { name: 'Start workflow' }).click();
  await page.locator('#data').locator(`[data-source='[{"id":  9007199254740993, "total": 12.00},"second",3]']`).first().waitFor();
  await page.waitForLoadState();
  assert.match(await page.locator('#data').innerText(), /3 values/);
  await close();
});

test('start a workflow: each mistake is shown at its field', async () => {
  const { page, close } = await open('/namespaces/default/start-workflow');
  await page.getByRole('button', { name: 'Start workflow' }).click();
  await page.getByText('A workflow needs an id').waitFor();
  const id = `new-${randomUUID()}`;
  await page.getByLabel('Workflow id').fill(id);
  await page.getByLabel('Type').fill('Echo');
  await page.getByLabel('Task queue').fill(taskQueue);
  await page.getByLabel('Argument 1').fill('"hello"');
  await page.getByRole('button', { name: 'Start workflow' }).click();
  await page.getByText('Completed at').first().waitFor();
  assert.equal(await page.locator('main').getAttribute('data-workflow-id'), id);
  await close();
});

test('change the priority', async () => {
  const handle = await loan();
  const { page, close } = await choose(handle, 'Change version or priority…');
  await page.getByLabel('Priority').fill('9');
  await page.getByRole('button', { name: 'Change' }).click();
  await page.getByText('Write a number from 1 to 5').waitFor();
  await page.getByLabel('Priority').fill('2');
  await page.getByRole('button', { name: 'Change' }).click();
  await page.locator('#state').waitFor();
  assert.equal((await handle.describe()).raw.workflowExecutionInfo.priority.priorityKey, 2);
  await close();
  await handle.terminate();
});
