// Every action on schedules.

import assert from 'node:assert/strict';
import test, { after, before } from 'node:test';
import { open, reloadUntil, text } from '../src/browser.js';
import { fail, space } from '../src/space.js';
import { until } from '../src/until.js';

const EVERY_15 = { interval: [{ interval: { seconds: 900 } }] };
const WEEKDAYS = { cronString: ['CRON_TZ=Europe/Berlin 30 5 * * 1-5'] };

let s;
before(async () => { s = await space('actions'); });
after(() => s.close());

test('a schedule can be created; mistakes are said at their field, and nothing typed is lost', async () => {
  const { page, close } = await open(s.path('schedules'));
  await page.getByRole('link', { name: 'New schedule…' }).click();
  await page.getByLabel('Schedule id').fill('nightly');
  await page.getByLabel('When').fill('99 2 * * *');
  await page.getByLabel('Workflow type').fill('Report');
  await page.getByLabel('Task queue').fill('reports');
  await page.getByLabel('Argument 1').fill('{"a": 1,}');
  await page.getByLabel('Catch-up window').fill('soon');
  await page.getByRole('button', { name: 'Create' }).click();
  assert.match(await text(page), /This is not JSON/);
  assert.match(await text(page, '.field:has([name=catchup])'), /must be a time span/);
  await page.getByLabel('Argument 1').fill('{"id": 9007199254740993, "total": 12.00}');
  await page.getByLabel('Catch-up window').fill('10 min');
  await page.getByRole('button', { name: 'Create' }).click();
  // The server finds the next mistake.
  assert.match(await text(page, '.field:has([name=rules])'), /Minute/);
  assert.equal(await page.getByLabel('Task queue').inputValue(), 'reports');
  await page.getByLabel('When').fill('0 2 * * *\n@every 90m');
  await page.getByRole('button', { name: 'Create' }).click();
  await page.waitForURL(/schedules\/nightly$/);
  assert.match(await text(page), /every 90 minutes; also every day at 02:00, Berlin time/);
  assert.match(await text(page), /"id": 9007199254740993, "total": 12.00/);
  const { schedule } = await s.describe('nightly');
  assert.equal(Number(schedule.policies.catchupWindow.seconds), 600);
  await close();
});

test('a change keeps what the form does not show, and refuses to overwrite the change of somebody else', async () => {
  await s.schedule('changed', { ...WEEKDAYS, excludeStructuredCalendar: [{ month: [{ start: 12 }], dayOfMonth: [{ start: 25 }] }] });
  const { page, close } = await open(s.path('schedules', 'changed', 'change'));
  assert.equal(await page.getByLabel('When').inputValue(), '30 5 * * 1-5');
  await page.getByLabel('When').fill('0 6 * * 1-5');
  await page.getByLabel('Pause after a failure').check();
  await page.getByRole('button', { name: 'Save' }).click();
  await page.waitForURL(/schedules\/changed$/);
  assert.match(await text(page), /Monday to Friday at 06:00/);
  const { schedule } = await s.describe('changed');
  assert.equal(schedule.spec.excludeStructuredCalendar.length, 1);
  assert.equal(schedule.policies.pauseOnFailure, true);
  assert.equal(schedule.action.startWorkflow.input.payloads[0].data.toString(), '{"id": 9007199254740993}');

  await page.getByRole('link', { name: 'Change…' }).click();
  await s.service.patchSchedule({ namespace: s.namespace, scheduleId: 'changed', patch: { pause: 'by somebody else' } });
  await page.getByLabel('When').fill('0 7 * * *');
  await page.getByRole('button', { name: 'Save' }).click();
  assert.match(await text(page, '[role=alert]'), /has changed since.*Nothing was changed/s);
  assert.equal(await page.getByLabel('When').inputValue(), '0 7 * * *');
  await close();
});

test('several schedules are paused and resumed together, also without script', async () => {
  await Promise.all(['one', 'two', 'three'].map((id) => s.schedule(`many-${id}`, EVERY_15)));
  const { page, close } = await open(`${s.path('schedules')}?find=many-`, { javaScriptEnabled: false });
  assert.equal(await page.locator('tbody tr').count(), 3);
  await page.getByLabel('Select many-one').check();
  await page.getByLabel('Select many-two').check();
  await page.getByRole('button', { name: 'Pause…' }).click();
  assert.match(await text(page), /Pause 2 schedules\?.*No more runs start/s);
  await page.getByLabel('Note').fill('maintenance');
  await page.getByRole('button', { name: 'Pause 2 schedules' }).click();
  const paused = async (id) => (await s.describe(id)).schedule.state;
  assert.deepEqual([await paused('many-one'), await paused('many-two')].map((state) => [state.paused, state.notes]), [[true, 'maintenance'], [true, 'maintenance']]);
  assert.equal((await paused('many-three')).paused, false);
  await page.goto(page.url().replace(/schedules$/, 'schedules/many-one'));
  assert.match(await text(page), /None while it is paused/);
  await page.getByRole('link', { name: 'Resume…' }).first().click();
  await page.getByRole('button', { name: 'Resume many-one' }).click();
  assert.equal((await paused('many-one')).paused, false);
  await close();
});

test('a run can be started now; a failed one is said', async () => {
  // A run at the next quarter of an hour would take the place of the failed one.
  await s.schedule('failing', { ...EVERY_15, startTime: { seconds: Math.floor(Date.now() / 1000) + 3600 } }, { queue: 'failing' });
  const { page, close } = await open(s.path('schedules', 'failing'));
  await page.getByRole('button', { name: 'Run now' }).click();
  await reloadUntil(page, '#runs', /Stuck/);
  // The overlap policy would drop a second run.
  await page.getByRole('button', { name: 'Run now' }).click();
  await page.getByRole('alert').waitFor();
  await page.getByRole('link', { name: 'Back' }).click();
  await s.work(fail('disk full'), 'failing');
  await reloadUntil(page, 'main .row:has(h1)', /Failing/);
  assert.match(await text(page, '#runs'), /Failed.*disk full/s);
  await close();
});

test('a backfill counts its runs first', async () => {
  await s.schedule('past', EVERY_15, { queue: 'past' });
  const { page, close } = await open(s.path('schedules', 'past'));
  await page.getByRole('link', { name: 'Backfill…' }).click();
  await page.getByLabel('From').fill('2026-03-17T02:00:00');
  await page.getByLabel('Until').fill('2026-03-17T02:45:00');
  await page.getByLabel('Overlap policy').selectOption('Run both');
  await page.getByRole('button', { name: 'Count the runs' }).click();
  assert.equal(await text(page, 'td[data-l=runs]'), '4');
  await page.getByRole('button', { name: 'Backfill past' }).click();
  // At each quarter of an hour, the schedule also starts a run by itself.
  const isBackfilled = (action) => Number(action.scheduleTime.seconds) < Date.UTC(2026, 2, 18) / 1000;
  await until(async () => (await s.describe('past')).info.recentActions.filter(isBackfilled).length === 4, 'four runs');
  await page.goto(`${page.url()}?month=2026-03`);
  assert.match(await text(page, '#month'), /March 2026.*The clocks go forward on 29 March/s);
  assert.match(await text(page, '#month td:has-text("17")'), /^17\s+4$/);
  await close();
});

test('a schedule is deleted after a question', async () => {
  await s.schedule('old-one', EVERY_15);
  const { page, close } = await open(s.path('schedules', 'old-one'));
  await page.getByRole('link', { name: 'Delete…' }).click();
  assert.match(await text(page), /cannot be undone/);
  await page.getByRole('button', { name: 'Delete old-one' }).click();
  await page.waitForURL(/schedules$/);
  await assert.rejects(s.describe('old-one'), { code: 5 });
  await close();
});
