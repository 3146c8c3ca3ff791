// Forms take what people type, and ask if it has two readings.

import assert from 'node:assert/strict';
import test, { after, before } from 'node:test';
import { open, text } from '../src/browser.js';
import { space } from '../src/space.js';

let s;
before(async () => { s = await space('input'); });
after(() => s.close());

async function newSchedule(id, fields) {
  const opened = await open(s.path('new-schedule'));
  for (const [label, value] of Object.entries({ 'Schedule id': id, 'Workflow type': 'Report', 'Task queue': 'reports', ...fields })) {
    await opened.page.getByLabel(label, { exact: true }).fill(value);
  }
  await opened.page.getByRole('button', { name: 'Create' }).click();
  return opened;
}

test('a schedule takes the words of the pages, a zone in any letter case, and pasted JSON', async () => {
  const { page, close } = await newSchedule('words', {
    When: 'every 15 minutes\nMonday to Friday at 05:30', 'Time zone': 'america/new york', 'Catch-up window': '1 Year', 'Argument 1': '{“to”: “Zoë”}',
  });
  await page.waitForURL(/schedules\/words$/);
  assert.match(await text(page), /every 15 minutes; also Monday to Friday at 05:30, New York time/);
  const { schedule } = await s.describe('words');
  assert.equal(Number(schedule.policies.catchupWindow.seconds), 365 * 86400);
  assert.equal(schedule.action.startWorkflow.input.payloads[0].data.toString(), '{"to": "Zoë"}');
  await close();
});

test('a new schedule runs once at clock changes, until a change chooses otherwise', async () => {
  const { page, close } = await newSchedule('clocks', { When: '30 2 * * SUN#1 # bills' });
  const comment = async () => (await s.describe('clocks')).schedule.spec.structuredCalendar[0].comment;
  await page.waitForURL(/schedules\/clocks$/);
  assert.match(await text(page), /first Sunday of the month at 02:30/);
  assert.equal(await comment(), 'bills steadfast: clock-changes=once');
  await page.goto(`${page.url()}/change`);
  assert.equal(await page.getByLabel('When').inputValue(), '30 2 1-7 * 0 # bills');
  await page.getByLabel('Clock changes').selectOption('follow');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.waitForURL(/schedules\/clocks$/);
  assert.equal(await comment(), 'bills steadfast: clock-changes=follow');
  await close();
});

test('a cron of six fields shows both readings with their next times, and is saved as chosen', async () => {
  const { page, close } = await newSchedule('six', { When: '0 0 9 * * *' });
  const readings = await text(page, 'fieldset');
  assert.match(readings, /every day at 09:00.*BullMQ\. Next: [^,]+ 09:00:00, .*Europe\/Berlin/s);
  assert.match(readings, /day 9 of the month at 00:00.*Temporal\. Next: \w+ 9 /s);
  await assert.rejects(s.describe('six'), /NOT_FOUND/);
  await page.getByRole('radio', { name: /every day at 09:00/ }).check();
  await page.getByRole('button', { name: 'Create' }).click();
  await page.waitForURL(/schedules\/six$/);
  assert.match(await text(page), /every day at 09:00, Berlin time/);
  await close();
});

test('each mistake is said at its field, with a right form', async () => {
  const { page, close } = await newSchedule('wrong', { When: 'now and then', 'Time zone': 'Berlin', Jitter: '1,500 s', 'Argument 1': "{'a': 1}" });
  const errors = { rules: /every 15 minutes/, zone: /did you mean Europe\/Berlin\?/, jitter: /1500 or 1\.5/, input: /not JSON.*double quotes/ };
  for (const [name, error] of Object.entries(errors)) assert.match(await text(page, `#${name}-error`), error);
  await close();
});
