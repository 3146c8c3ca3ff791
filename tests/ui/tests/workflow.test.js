// The page of a workflow in each state.

import assert from 'node:assert/strict';
import test from 'node:test';
import { checkPage, open } from '../src/browser.js';
import { address, client, loan, start, stuck, until } from '../src/stage.js';

test('an activity that keeps failing is open, with its error and what to do', async () => {
  const handle = await stuck();
  await checkPage(address(handle), 'workflow-stuck');
  const { page, close } = await open(address(handle));
  const step = page.locator('.step.pending', { hasText: 'reserveStock' });
  assert.ok(await step.evaluate((details) => details.open));
  await page.locator('#answer').getByText('keeps failing').waitFor();
  assert.match(await page.title(), /^Stuck: OrderPayment-/);
  const said = await step.innerText();
  for (const text of ['503 Service Unavailable', 'after 0.1 s, doubling up to 5 min', '1 h in total']) assert.ok(said.includes(text), said);
  for (const button of ['Retry now', 'Pause activity…', 'Change timeouts and retries…', 'Complete by hand…']) {
    assert.equal(await step.getByText(button, { exact: true }).count(), 1, button);
  }
  await page.getByText('paymentDeadline').first().waitFor();
  assert.match(await page.locator('#data').innerText(), /"customer": "9007199254740993"/);
  await close();
  await handle.terminate();
});

test('a workflow that waits shows timers, signals, updates and its child', async () => {
  const handle = await loan();
  await handle.signal('uploadDocument', 'payslip');
  await handle.signal('uploadDocument', 'passport');
  await handle.executeUpdate('setIncome', { args: [5000] });
  await until(handle, (raw) => !raw.pendingWorkflowTask);
  await checkPage(address(handle), 'workflow-waiting');
  const { page, close } = await open(address(handle));
  for (const step of ['uploadDocument', 'setIncome', 'CreditCheck', 'scoreApplicant', 'patience']) {
    await page.locator('.step-name b', { hasText: step }).waitFor();
  }
  await page.locator('#answer').getByText('Nothing is wrong.').waitFor();
  await page.getByText('Long waits are folded.').waitFor();
  await page.locator('#relations').getByText('credit-').waitFor();
  // The workflow's own code names its queries and its details, a moment after the page.
  await page.locator('#queries').getByText('status', { exact: true }).waitFor();
  await page.locator('#queries').locator('strong', { hasText: '0.83' }).waitFor();
  await close();
  await handle.terminate();
});

test('a failed workflow shows what failed first and what followed from it', async () => {
  const handle = await start('TripBooking', { trip: '7f21', to: 'LIS' });
  await handle.result().catch(() => {});
  await checkPage(address(handle), 'workflow-failed');
  const { page, close } = await open(address(handle));
  assert.match(await page.title(), /^Failed: TripBooking-/);
  assert.match(await page.locator('#data .tree').first().innerText(), /cancelHotel[\s\S]*no attempts left[\s\S]*BookingLocked/);
  await page.getByText('Failed 2', { exact: true }).click();
  assert.deepEqual(await page.locator('.step:visible .step-name b').allInnerTexts(), ['bookCar', 'cancelHotel']);
  await page.waitForURL(/show=failed/);
  await close();
});

test('hundreds of steps are one row, and those that failed have rows of their own', async () => {
  const handle = await start('Resize', 300);
  assert.equal(await handle.result(), 3);
  await checkPage(address(handle), 'workflow-many');
  const { page, close } = await open(address(handle));
  await page.getByText('300 times').waitFor();
  assert.equal(await page.locator('.step.failed').count(), 4);
  await page.getByText('Earlier events').click();
  await page.waitForURL(/before=/);
  const ids = await page.locator('.ev').evaluateAll((events) => events.map((event) => Number(event.id.slice(1))));
  assert.ok(ids.length === 40 && ids.every((id, index) => index === 0 || id > ids[index - 1]), String(ids));
  await page.getByLabel('Find in history').fill('image 147');
  await page.getByLabel('Find in history').press('Enter');
  await page.locator('.ev', { hasText: 'ActivityTaskFailed' }).waitFor();
  assert.equal(await page.locator('.ev').count(), 1);
  await close();
});

test('runs of a chain lead to each other', async () => {
  const handle = await start('Chain', 2);
  await handle.result();
  const { page, close } = await open(address(handle, `/${handle.firstExecutionRunId}`));
  await page.locator('#state').getByText('Continued as new').waitFor();
  await page.locator('#relations dd a').click();
  await page.locator('#state').getByText('Completed').waitFor();
  assert.match(await page.locator('#relations').innerText(), new RegExp(`Previous run\\s+${handle.firstExecutionRunId}`));
  await close();
});

test('a workflow without time left has timed out, and one without a worker says so', async () => {
  const workflowId = `late-${Date.now()}`;
  const handle = await client.workflow.start('Echo', { taskQueue: 'nobody', workflowId, workflowExecutionTimeout: '1s' });
  const waits = await client.workflow.start('Echo', { taskQueue: 'nobody', workflowId: `${workflowId}-waits` });
  const { page, close } = await open(address(waits));
  await page.locator('#answer').getByText('nobody', { exact: true }).first().waitFor();
  await page.locator('#queries').getByText('nobody can answer').waitFor();
  await handle.result().catch(() => {});
  await page.goto(new URL(address(handle), page.url()).href);
  await page.locator('#state').getByText('Timed out at').waitFor();
  await close();
  await waits.terminate();
});
