// What one can do with many workflows at once: the effect first, then the start.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { checkPage, open, reloadUntil, UI } from '../src/browser.js';
import { COMPLETE, runActivity, space } from '../src/space.js';
import { until } from '../src/until.js';

const STATUS = { running: 1, completed: 2, canceled: 4, terminated: 5, paused: 8 };

let s;
before(async () => {
  s = await space('bulk');
});
after(() => s.close());

/// Starts workflows of a type of their own, so that tests do not meet, and opens their list.
async function openList(type, count) {
  for (let i = 0; i < count; i++) await s.start(`${type}-${i}`, { type });
  return open(s.path(`workflows?${new URLSearchParams({ query: `WorkflowType = '${type}'` })}`));
}

const select = async (page, ...ids) => {
  for (const id of ids) await page.check(`[aria-label="Select ${id}"]`);
};
const statuses = (type) => s.statuses(`WorkflowType = '${type}'`);
/// Waits until the batch operation of the page has ended.
const ended = async (page) => {
  await page.waitForURL('**/batch-operations/*');
  await reloadUntil(page, '#state', /Completed/);
};

test('the actions appear with the first selection', async () => {
  const { page, close } = await openList('Appear', 2);
  assert.equal(await page.isVisible('text=Terminate…'), false);
  await select(page, 'Appear-0');
  assert.equal(await page.isVisible('text=Terminate…'), true);
  await close();
});

test('without a selection, nothing is affected', async () => {
  const { page, close } = await openList('None', 1);
  await page.goto(`${UI}${s.path("start-batch-operation?action=delete&about=workflows&query=WorkflowType='None'")}`);
  assert.match(await page.innerText('.none'), /None is selected/);
  await close();
});

test('no link makes an action affect more than its preview shows', async () => {
  const { page, close } = await openList('Trap', 3);
  const [one, all] = ["WorkflowId = 'Trap-0'", "WorkflowType = 'Trap'"];
  const bystander = (await s.start('Trap-bystander', { type: 'Trap' })).firstExecutionRunId;
  for (const selection of [
    [['all', '1'], ['query', `${one} OR (${all} AND WorkflowId < '\0')`]],
    [['all', '1'], ['query', `(${one} --\r OR ${all}\n)`]],
    [['all', ''], ['query', one], ['run', bystander]],
    [['about', ''], ['about', 'activities'], ['all', '1'], ['query', one]],
  ]) {
    await page.goto(`${UI}${s.path(`start-batch-operation?action=terminate&count=1&${new URLSearchParams(selection)}`)}`);
    const heading = await page.innerText('h1');
    const examples = await page.locator('main table').last().locator('a.id').allInnerTexts();
    assert.equal(await page.inputValue('[name=count]'), '');
    // The form is incomplete, so the next page shows what it has selected.
    await page.click('button.go');
    await page.waitForSelector('#count-error');
    await page.waitForLoadState();
    assert.deepEqual([await page.innerText('h1'), await page.locator('main table').last().locator('a.id').allInnerTexts()], [heading, examples]);
    assert.ok(examples.includes('Trap-0'), heading);
  }
  await close();
});

test('selected workflows are terminated after the number is typed', async () => {
  const { page, close } = await openList('Kill', 4);
  await select(page, 'Kill-1', 'Kill-2');
  await page.click('text=Terminate…');
  assert.equal(await page.innerText('h1'), 'Terminate 2 workflows?');
  // No worker polls their queue. The counts do not say so in the first seconds of a server.
  await reloadUntil(page, 'main', /Kill\s+(Stuck|Running)\s+2.*Kill-1\s+Stuck/s);
  // Nothing is changed while something is missing, and what was typed stays.
  await page.click('button:text("Terminate 2 workflows")');
  assert.match(await page.innerText('main'), /The server records a reason/);
  await page.fill('[name=reason]', 'a "test" & <more>');
  await page.fill('[name=count]', '21');
  await page.click('button:text("Terminate 2 workflows")');
  assert.match(await page.innerText('#count-error'), /affects 2 workflows, not 21/);
  assert.equal(await page.inputValue('[name=reason]'), 'a "test" & <more>');
  assert.deepEqual(await statuses('Kill'), [1, 1, 1, 1]);
  await page.fill('[name=count]', '2');
  await page.click('button:text("Terminate 2 workflows")');
  await ended(page);
  assert.match(await page.innerText('#progress'), /Done\s+2\s+Failed\s+0/);
  assert.match(await page.innerText('#progress'), /a "test" & <more>/);
  assert.deepEqual((await statuses('Kill')).sort(), [1, 1, STATUS.terminated, STATUS.terminated]);
  await close();
});

test('all that match are canceled, except those that have closed', async () => {
  const { page, close } = await openList('Stop', 3);
  await s.service.terminateWorkflowExecution({ namespace: s.namespace, workflowExecution: { workflowId: 'Stop-0' } });
  await select(page, 'Stop-1');
  await page.check('[name=all]');
  await page.click('text=Cancel…');
  assert.equal(await page.innerText('h1'), 'Cancel 2 workflows?');
  assert.match(await page.innerText('main'), /1 more closed already/);
  await page.fill('[name=reason]', 'test');
  await page.click('button:text("Cancel 2 workflows")');
  await ended(page);
  const history = await s.service.getWorkflowExecutionHistory({ namespace: s.namespace, execution: { workflowId: 'Stop-2' } });
  const requested = history.history.events.find((event) => event.workflowExecutionCancelRequestedEventAttributes);
  assert.equal(requested.workflowExecutionCancelRequestedEventAttributes.identity, 'web UI');
  await close();
});

test('a signal is sent with its data as it was typed', async () => {
  const { page, close } = await openList('Signal', 2);
  await select(page, 'Signal-0', 'Signal-1');
  await page.click('text=Signal…');
  await page.fill('[name=reason]', 'test');
  await page.fill('[name=signal]', 'pay');
  await page.fill('[name=input]', 'plain text');
  await page.click('button:text("Signal 2 workflows")');
  assert.match(await page.innerText('main'), /This is not JSON/);
  await page.fill('[name=input]', '{"id": 9007199254740993, "total": 12.00}');
  await page.click('button:text("Signal 2 workflows")');
  await ended(page);
  const history = await s.service.getWorkflowExecutionHistory({ namespace: s.namespace, execution: { workflowId: 'Signal-1' } });
  const signal = history.history.events.find((event) => event.workflowExecutionSignaledEventAttributes);
  const { signalName, input } = signal.workflowExecutionSignaledEventAttributes;
  assert.equal(signalName, 'pay');
  assert.equal(Buffer.from(input.payloads[0].data).toString(), '{"id": 9007199254740993, "total": 12.00}');
  await close();
});

test('workflows are paused and unpaused', async () => {
  const { page, close } = await openList('Pause', 3);
  await select(page, 'Pause-0', 'Pause-1');
  await page.click('text="Pause…"');
  await page.fill('[name=reason]', 'investigating');
  await page.click('button:text("Pause 2 workflows")');
  await page.waitForLoadState();
  assert.deepEqual(await page.locator('#rows .st').allInnerTexts(), ['Paused', 'Paused']);
  assert.deepEqual((await statuses('Pause')).sort(), [1, STATUS.paused, STATUS.paused]);
  await select(page, 'Pause-0', 'Pause-1');
  await page.click('text=Resume…');
  await page.fill('[name=reason]', 'done');
  await page.click('button:text("Resume 2 workflows")');
  assert.deepEqual(await statuses('Pause'), [1, 1, 1]);
  await close();
});

test('a failing activity is retried at once', async () => {
  await s.start('Retry-0', { type: 'Retry' });
  const schedule = runActivity({ initialInterval: { seconds: 3600 } });
  await until(async () => (await s.work((task) => (task.workflowType.name === 'Retry' ? schedule : []))).workflowExecution?.workflowId === 'Retry-0');
  await s.workActivity({ failure: { message: '503', applicationFailureInfo: { type: 'X' } } });
  const { page, close } = await open(s.path(`workflows?${new URLSearchParams({ query: "WorkflowType = 'Retry'" })}`));
  await select(page, 'Retry-0');
  await page.click('text=Retry now…');
  await page.fill('[name=reason]', 'stock service is back');
  await page.fill('[name=activity]', 'reserveStock');
  await page.click('button:text("Retry 1 workflow now")');
  await ended(page);
  // It would have waited for an hour.
  await s.workActivity({ result: 1 });
  await close();
});

test('closed workflows are reset to their beginning', async () => {
  await s.start('Reset-0', { type: 'Reset' });
  await until(async () => (await s.work((task) => (task.workflowType.name === 'Reset' ? COMPLETE : []))).workflowExecution?.workflowId === 'Reset-0');
  const { page, close } = await open(s.path(`workflows?${new URLSearchParams({ query: "WorkflowType = 'Reset'" })}`));
  await select(page, 'Reset-0');
  await page.click('text=Reset…');
  await page.fill('[name=reason]', 'fixed');
  await page.check('[value=first]');
  await page.click('button:text("Reset 1 workflow")');
  await ended(page);
  assert.deepEqual((await statuses('Reset')).sort(), [STATUS.running, STATUS.completed]);
  await close();
});

test('deleted workflows are gone', async () => {
  const { page, close } = await openList('Delete', 2);
  await select(page, 'Delete-0');
  await page.click('text=Delete…');
  assert.match(await page.innerText('.note.is-bad'), /Their history is deleted, too/);
  await page.fill('[name=reason]', 'test');
  await page.fill('[name=count]', '1');
  await page.click('button:text("Delete 1 workflow")');
  await ended(page);
  await until(async () => (await statuses('Delete')).length === 1, 'the deletion');
  await close();
});

test('the API call that the page shows has the same effect', async () => {
  const { page, close } = await openList('Script', 2);
  const server = `http://${process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243'}`;
  for (const [action, fields] of Object.entries({
    retry: {},
    signal: { signal: 'go', input: '{"a": 1}' },
    cancel: {},
    reset: { target: 'first' },
    terminate: {},
    delete: {},
  })) {
    const query = { action, about: 'workflows', all: '1', query: "WorkflowType = 'Script'", reason: 'test', ...fields };
    await page.goto(`${UI}${s.path(`start-batch-operation?${new URLSearchParams(query)}`)}`);
    await page.click('summary:text("As an API call")');
    const [first, ...body] = (await page.innerText('details pre')).split('\n');
    const [method, path] = first.replace('{id}', `script-${action}`).split(' ');
    await until(async () => {
      const response = await fetch(server + path, { method, body: body.join('\n') });
      const text = await response.text();
      // Only one operation runs at a time.
      if (response.status === 429) return false;
      assert.equal(response.status, 200, `${action}: ${text}`);
      return true;
    });
  }
  await until(async () => (await statuses('Script')).length === 0, 'the deletion');
  await close();
});

test('the pages are good pages', async () => {
  await s.start('Look-0', { type: '<b>Look</b>' });
  for (const action of ['retry', 'signal', 'pause', 'unpause', 'cancel', 'reset', 'terminate', 'delete']) {
    const query = new URLSearchParams({ action, about: 'workflows', all: '1', query: "WorkflowType = '<b>Look</b>'" });
    await checkPage(s.path(`start-batch-operation?${query}`), `bulk-${action}`);
  }
});
