// Standalone activities: what each one does now, and everything that one can do with it.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { checkPage, open, reloadUntil, UI } from '../src/browser.js';
import { HOSTILE_IDS, space } from '../src/space.js';
import { until } from '../src/until.js';

const STATUS = { running: 1, completed: 2, failed: 3, canceled: 4, terminated: 5, paused: 7 };
const failure = (message, nonRetryable) => ({ failure: { message, applicationFailureInfo: { type: 'X', nonRetryable } } });

let s;
before(async () => {
  s = await space('activities');
  await s.startActivity('exp-failed', { input: [{ shop: 'nord', id: 1 }] });
  await s.workActivity(failure('ENOSPC: no space left on device', true));
  await s.startActivity('exp-retrying', { retryPolicy: { initialInterval: { seconds: 3600 }, maximumAttempts: 5 } });
  await s.workActivity(failure('451 try again later'));
  await s.startActivity('exp-completed', { type: 'resize' });
  await s.workActivity({ result: { id: 2 } });
  await s.startActivity('exp-active');
  await s.workActivity({});
  await s.startActivity('exp-delayed', { startDelay: { seconds: 7200 } });
  await s.startActivity('exp-waiting');
});
after(() => s.close());

const row = (page, id) => page.locator('#rows tr', { hasText: id });
const confirm = async (page, name, button = name) => {
  await page.click(`main >> text="${name}…"`);
  await page.click(`form >> button:text-is("${button}")`);
  await page.waitForLoadState();
};

test('the list says what each activity does now', async () => {
  const { page, close } = await open(s.path('activities'));
  const expected = {
    'exp-failed': /Failed.*ENOSPC/s,
    'exp-retrying': /Retrying.*451 try again later, attempt 2 of 5.*in (1 h|59 min)/s,
    'exp-completed': /Completed.*resize/s,
    'exp-active': /Active.*for \d/s,
    'exp-delayed': /Delayed.*at /s,
    'exp-waiting': /Waiting.*for a worker of exports/s,
  };
  for (const [id, text] of Object.entries(expected)) assert.match(await row(page, id).innerText(), text);
  await reloadUntil(page, '#counts', /Running 4/);
  const tabs = await page.locator('#counts a').allInnerTexts();
  assert.deepEqual(tabs.map((text) => text.trim()), ['Latest', 'Running 4', 'Failed 1', 'Completed 1']);
  await page.click('#counts >> text=Failed');
  await page.waitForLoadState();
  assert.equal(await page.locator('#rows tr').count(), 1);
  await close();
  await checkPage(s.path('activities'), 'activities');
});

test('each queue says whether a worker is there', async () => {
  const { page, close } = await open(s.path('activities'));
  await reloadUntil(page, '#queues tr:has-text("exports")', /exports\s+1 worker\s+4\s+0\s+1\s+1/);
  await page.click('#queues >> text="exports"');
  assert.equal(await page.inputValue('#jf'), "TaskQueue = 'exports'");
  await close();
});

test('activities are found by id, by its beginning, and by a filter', async () => {
  const { page, close } = await open(s.path('activities?q=exp-failed'));
  assert.match(await page.innerText('h1'), /exp-failed/);
  for (const [q, count] of [['exp-', 6], ["ActivityType = 'resize'", 1], ['nope', 0]]) {
    await page.goto(`${UI}${s.path(`activities?${new URLSearchParams({ q })}`)}`);
    assert.equal(await page.locator('#rows tr').count(), count, q);
  }
  assert.match(await page.innerText('.none'), /No activity matches/);
  await page.goto(`${UI}${s.path('activities?q=Nope%3D1')}`);
  assert.match(await page.innerText('.err'), /invalid search attribute: Nope/);
  await close();
});

test('a failed activity starts again with the same data', async () => {
  const { page, close } = await open(s.path('activities'));
  // Enter on a checkbox presses the first button of a form, and must not change the first activity.
  assert.ok(await page.locator('form:has(#rows) button').first().isDisabled());
  await row(page, 'exp-failed').locator('button:text("Start again")').click();
  assert.match(await page.innerText('#head'), /Waiting/);
  assert.match(await page.innerText('main'), /\{\s+"shop": "nord",\s+"id": 1\s+\}/);
  await confirm(page, 'Terminate');
  assert.match(await page.innerText('#head'), /Terminated/);
  assert.equal(await s.activityStatus('exp-failed'), STATUS.terminated);
  await close();
});

test('an activity is paused, unpaused, canceled and deleted', async () => {
  await s.startActivity('act-1', { retryPolicy: { initialInterval: { seconds: 3600 } }, taskQueue: { name: 'acts' } });
  const { page, close } = await open(s.path('activities/act-1'));
  await confirm(page, 'Pause');
  assert.match(await page.innerText('#head'), /Paused/);
  await confirm(page, 'Resume');
  // No worker polls its queue. Just after its start, the server does not know that yet.
  assert.match(await page.innerText('#head'), /Waiting|Stuck/);
  await confirm(page, 'Cancel', 'Cancel activity');
  assert.match(await page.innerText('#head'), /Canceled/);
  assert.equal(await s.activityStatus('act-1'), STATUS.canceled);
  await confirm(page, 'Delete');
  assert.ok(page.url().endsWith('/activities'));
  await until(() => s.activityStatus('act-1').then(() => false, () => true), 'the deletion');
  await close();
});

test('"Retry now" ends the wait for the next attempt', async () => {
  const { page, close } = await open(s.path('activities'));
  await row(page, 'exp-retrying').locator('button:text("Retry now")').click();
  await page.waitForLoadState();
  assert.match(await page.innerText('#head'), /Waiting/);
  await close();
});

test('a new activity keeps its data exactly, and errors are at their fields', async () => {
  const { page, close } = await open(s.path('start-activity'));
  await page.fill('[name=type]', 'sendMail');
  await page.fill('[name=input]', 'no json');
  await page.click('text=Start the activity');
  assert.match(await page.innerText('.field:has([name=queue])'), /The queue that your workers poll/);
  assert.equal(await page.inputValue('[name=input]'), 'no json');
  await page.fill('[name=queue]', 'mails');
  await page.click('text=Start the activity');
  assert.match(await page.innerText('.field:has([name=input])'), /This is not JSON/);
  await page.fill('[name=input]', '{"id": 9007199254740993, "total": 12.00}');
  await page.fill('[name=id]', 'mail/1 ?#%');
  await page.click('text=Start the activity');
  assert.match(await page.innerText('main'), /"id": 9007199254740993,\s+"total": 12\.00\s/);
  const download = await page.locator('figure a[download]').getAttribute('href');
  assert.equal(await (await fetch(UI + download)).text(), '{"id": 9007199254740993, "total": 12.00}');
  // The id is in use now.
  await page.goto(`${UI}${s.path('start-activity')}`);
  for (const [name, text] of Object.entries({ type: 'x', queue: 'mails', id: 'mail/1 ?#%' })) await page.fill(`[name=${name}]`, text);
  await page.click('text=Start the activity');
  assert.match(await page.innerText('.field:has([name=id])'), /already started/);
  await close();
  await checkPage(s.path('start-activity'), 'start-activity');
});

test('several activities are terminated at once', async () => {
  for (const id of ['many-1', 'many-2', 'many-3']) await s.startActivity(id, { type: 'many', taskQueue: { name: 'many' } });
  const { page, close } = await open(s.path(`activities?${new URLSearchParams({ query: "ActivityType = 'many'" })}`));
  await page.check('[aria-label="Select many-1"]');
  await page.check('[aria-label="Select many-2"]');
  await page.click('text=Terminate…');
  assert.equal(await page.innerText('h1'), 'Terminate 2 activities?');
  await page.fill('[name=reason]', 'test');
  await page.fill('[name=count]', '2');
  await page.click('button:text("Terminate 2 activities")');
  await until(async () => (await s.activityStatus('many-2')) === STATUS.terminated, 'the termination');
  assert.equal(await s.activityStatus('many-3'), STATUS.running);
  await close();
});

test('any id, type and message is shown as text', async () => {
  const h = await space('hostile-activities');
  for (const id of HOSTILE_IDS) {
    await h.startActivity(id, { type: id.slice(0, 200), input: [id] });
    await h.workActivity(failure(id, true));
  }
  await checkPage(h.path('activities'), 'activities-hostile');
  const { page, close } = await open(h.path('activities'));
  assert.equal(await page.locator('#rows tr').count(), HOSTILE_IDS.length);
  const links = await page.locator('#rows td.all a').evaluateAll((links) => links.map((link) => link.getAttribute('href')));
  for (const link of links) {
    const response = await fetch(UI + link);
    assert.match(await response.text(), /<title>Failed /, link);
  }
  await checkPage(links[2], 'activity-hostile');
  await close();
  await h.close();
});

test('short arguments share a figure, whose download has them all', async () => {
  await s.startActivity('two-arguments', { input: ['a', 2] });
  const { page, close } = await open(s.path('activities', 'two-arguments'));
  const file = await page.request.get(await page.getByLabel('Download data').evaluate((link) => link.href));
  assert.deepEqual(await file.json(), ['a', 2]);
  await close();
});
