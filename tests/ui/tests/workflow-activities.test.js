// What people can do with an activity that keeps failing.

import assert from 'node:assert/strict';
import test from 'node:test';
import { open } from '../src/browser.js';
import { address, start, stuck, until } from '../src/stage.js';

const activity = (raw) => raw.pendingActivities?.[0];

/// Opens the page of a workflow whose activity waits for its next attempt, and chooses an action there.
async function chosen(action) {
  const handle = await stuck();
  const opened = await open(address(handle));
  await opened.page.locator('.step.pending').getByText(action, { exact: true }).click();
  return { handle, ...opened };
}

test('an activity is tried again at once', async () => {
  const handle = await stuck();
  const { page, close } = await open(address(handle));
  await page.locator('#answer').getByRole('button', { name: 'Retry now' }).click();
  // Attempts count from 1 again, and the first one has an error of its own. A page that loads before this error has the step folded.
  await page.locator('.step td b', { hasText: 'StockError' }).nth(1).waitFor({ state: 'attached' });
  await close();
  await handle.terminate();
});

test('an activity is paused and resumed', async () => {
  const { handle, page, close } = await chosen('Pause activity…');
  await page.getByRole('button', { name: 'Pause activity' }).click();
  await page.getByRole('button', { name: 'Resume activity' }).first().click();
  await page.getByRole('button', { name: 'Retry now' }).first().waitFor();
  assert.ok(!activity((await handle.describe()).raw).paused);
  await close();
  await handle.terminate();
});

test("an activity's timeouts and task queue are changed", async () => {
  const { handle, page, close } = await chosen('Change timeouts and retries…');
  await page.getByLabel('Schedule-to-close timeout').fill('soon');
  const form = page.url();
  await page.getByRole('button', { name: 'Change' }).click();
  await page.getByText('This must be a time span').waitFor();
  await page.getByLabel('Schedule-to-close timeout').fill('3 h');
  await page.getByLabel('Maximum number of attempts').fill('500');
  await page.getByRole('button', { name: 'Change' }).click();
  await page.getByText('3 h in total').first().waitFor();
  await page.getByText('at most 500 attempts').first().waitFor();
  await page.goto(`${form}?only=queue&queue=other&total=1s`);
  assert.equal(await page.locator('main input:visible').count(), 1);
  await page.getByRole('button', { name: 'Change' }).click();
  const changed = await until(handle, (raw) => activity(raw).activityOptions.taskQueue.name === 'other');
  assert.equal(activity(changed).activityOptions.scheduleToCloseTimeout.seconds.toNumber(), 3 * 3600);
  await close();
  await handle.terminate();
});

test('an activity is completed by hand', async () => {
  const { handle, page, close } = await chosen('Complete by hand…');
  await page.getByLabel('Result').fill('{"reserved": true}');
  await page.getByRole('button', { name: 'Complete activity' }).click();
  await page.locator('#state').getByText('Completed at').waitFor();
  await handle.result();
  await close();
});

test('an activity is failed by hand while it runs', async () => {
  const handle = await start('Slow');
  await until(handle, (raw) => activity(raw)?.lastStartedTime);
  const { page, close } = await open(address(handle));
  await page.locator('.step.pending summary').last().click();
  await page.getByText('Complete by hand…').click();
  await page.getByLabel('Message').fill('sold out');
  await page.getByLabel('Type of the error').fill('OutOfStock');
  await page.getByRole('button', { name: 'Fail activity' }).click();
  await page.locator('#data').getByText('sold out').first().waitFor();
  await assert.rejects(handle.result());
  await close();
});

test('between two attempts, the next one can be made the last', async () => {
  const { handle, page, close } = await chosen('Complete by hand…');
  await page.getByRole('button', { name: 'Allow one more attempt' }).click();
  // The page shows the new limit only until that attempt has failed, which may be at once.
  await assert.rejects(handle.result(), ({ cause }) => cause.retryState === 'MAXIMUM_ATTEMPTS_REACHED');
  const { events } = await handle.fetchHistory();
  const started = events.findLast((event) => event.activityTaskStartedEventAttributes);
  assert.equal(started.activityTaskStartedEventAttributes.attempt, 6);
  await close();
});
