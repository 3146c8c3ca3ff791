// Every action on a workflow, as somebody does it in a browser.

import assert from 'node:assert/strict';
import test from 'node:test';
import { closePage, open, UI } from '../src/browser.js';
import { address, choose, loan, stuck } from '../src/stage.js';

test('signal: a mistake keeps what was typed, and the rest is sent as written', async () => {
  const handle = await loan();
  const { page, close } = await choose(handle, 'Signal…');
  await page.getByLabel('Name of the signal').fill('decide');
  await page.getByLabel('Argument 1').fill('{"id": 9007199254740993,}');
  await page.getByRole('button', { name: 'Send signal' }).click();
  await page.locator('.err', { hasText: 'JSON' }).waitFor();
  assert.equal(await page.getByLabel('Argument 1').inputValue(), '{"id": 9007199254740993,}');
  await page.getByLabel('Argument 1').fill('{"id": 9007199254740993}');
  await page.getByRole('button', { name: 'Send signal' }).click();
  await page.getByText('Completed at').first().waitFor();
  const history = await handle.fetchHistory();
  const signal = history.events.find((event) => event.workflowExecutionSignaledEventAttributes);
  assert.equal(Buffer.from(signal.workflowExecutionSignaledEventAttributes.input.payloads[0].data).toString(), '{"id": 9007199254740993}');
  await close();
});

test('update: the answer is shown with the step, and a refusal with its reason', async () => {
  const handle = await loan();
  const { page, close } = await choose(handle, 'Update…');
  await page.getByLabel('Name of the update').fill('setIncome');
  await page.getByLabel('Argument 1').fill('-1');
  await page.getByRole('button', { name: 'Send update' }).click();
  await page.getByText('negative income').waitFor();
  await page.getByLabel('Argument 1').fill('4200');
  await page.getByRole('button', { name: 'Send update' }).click();
  const step = page.locator('.step[open]', { hasText: 'setIncome' });
  await step.getByText('accepted and completed').waitFor();
  await step.getByText('4200').first().waitFor();
  await close();
  await handle.terminate();
});

test('query: the workflow answers', async () => {
  const handle = await loan();
  const { page, close } = await open(address(handle));
  await page.locator('#queries').getByText('status', { exact: true }).click();
  await page.getByText('waiting for a clerk').first().waitFor();
  await page.getByRole('link', { name: 'Call stack' }).click();
  await page.getByText('at LoanApproval').first().waitFor();
  await close();
  await handle.terminate();
});

test('pause and resume', async () => {
  const handle = await loan();
  const { page, close } = await choose(handle, 'Pause…');
  await page.getByLabel('Reason').fill('the bank is closed');
  await page.getByRole('button', { name: 'Pause' }).click();
  await page.locator('#state').getByText('Paused').waitFor();
  await page.getByText('Resume…').first().click();
  await page.getByRole('button', { name: 'Resume' }).click();
  await page.locator('#state').getByText('Running').waitFor();
  await close();
  await handle.terminate();
});

test('cancel lets the code end', async () => {
  const handle = await loan();
  const { page, close } = await choose(handle, 'Cancel…');
  await page.getByText('can clean up first').waitFor();
  await page.getByRole('button', { name: 'Cancel workflow' }).click();
  await page.locator('#state').getByText('Canceled at').waitFor();
  await close();
});

test('terminate, with what it does not undo, and delete', async () => {
  const handle = await stuck();
  const { page } = await choose(handle, 'Terminate…');
  for (const text of ['cannot clean up', 'reserveStock', 'authorizeCard']) await page.getByText(text).first().waitFor();
  await page.getByLabel('Reason').fill('a test');
  await page.getByRole('button', { name: 'Terminate' }).click();
  await page.locator('#state').getByText('Terminated at').waitFor();
  await page.getByText('Actions', { exact: true }).click();
  await page.locator('#actions').getByText('Delete…').click();
  await page.getByRole('button', { name: 'Delete' }).click();
  for (let status; status !== 404; ) ({ status } = await fetch(UI + address(handle)));
  await closePage(page);
});

test('a form from another web site changes nothing', async () => {
  const handle = await loan();
  const response = await fetch(`${UI}${address(handle)}/${handle.firstExecutionRunId}/terminate`, {
    method: 'POST',
    headers: { 'sec-fetch-site': 'cross-site', 'content-type': 'application/x-www-form-urlencoded' },
    body: 'reason=x',
  });
  assert.equal(response.status, 403);
  assert.equal((await handle.describe()).status.name, 'RUNNING');
  await handle.terminate();
});
