// The page of a run and `why` show the steps of the small SDK, as a real worker records them.

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import test, { after, before, describe } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect } from '../../../clients/workflows/dist/index.js';
import { checkLayout, open, reloadUntil, text } from '../src/browser.js';
import { binary } from '../src/own_server.js';
import { ADDRESS, space } from '../src/space.js';
import { PATIENCE_MS, until } from '../src/until.js';

const HTTP = process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243';
const workers = [];
let s;
let client;

before(async () => {
  s = await space('small-sdk');
  client = connect({ address: ADDRESS, namespace: s.namespace, taskQueue: 'orders', connectTimeout: PATIENCE_MS });
  startWorker('orders');
});
after(async () => {
  workers.forEach((worker) => worker.kill('SIGKILL'));
  client.close();
  await s.close();
});

function startWorker(...args) {
  const program = fileURLToPath(new URL('../src/small_sdk_worker.js', import.meta.url));
  const env = { ...process.env, STEADFAST_ADDRESS: ADDRESS };
  workers.push(spawn(process.execPath, [program, s.namespace, ...args], { env, stdio: 'inherit' }));
  return workers.at(-1);
}

const start = (type, id, options) => client.start(type, { id, taskTimeout: PATIENCE_MS, ...options });

/// Starts a workflow on a task queue that has a worker of its own, and returns that worker.
async function startAlone(type, id, options) {
  const own = connect({ address: ADDRESS, namespace: s.namespace, taskQueue: id, connectTimeout: PATIENCE_MS });
  await own.start(type, { id, taskTimeout: PATIENCE_MS, ...options });
  own.close();
  return startWorker(id);
}

/// Waits until the MCP tool and the command line say this, and returns the latter's text. Each answer does without a worker that is slow.
async function why(id, pattern) {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name: 'why', arguments: { id, kind: 'workflow', namespace: s.namespace } } });
  await until(async () => {
    const answer = await fetch(`http://${HTTP}/mcp`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
    return pattern.test((await answer.text()).replaceAll(/<\/?untrusted>/g, ''));
  }, `${pattern} about ${id}`);
  return until(async () => {
    const { stdout } = await promisify(execFile)(binary(), ['why', id, '--address', ADDRESS, '--namespace', s.namespace]);
    const said = stdout.replaceAll(/\s+/g, ' ');
    return pattern.test(said) && said;
  }, `${pattern} about ${id} on the command line`);
}

const rows = (page) => page.locator('#steps .step-name b').allInnerTexts();
const row = (page, name) => page.locator('#steps .step', { has: page.locator('.step-name b', { hasText: name }) });

describe('the small SDK', { concurrency: true }, () => {
  test('a step that keeps failing is one row with its attempts, and needs attention', async () => {
    await start('order', 'stuck', { args: [10] });
    const said = await why('stuck', /That was attempt [5-9] of 10/);
    assert.match(said, /The step charge keeps failing with 503 from the bank\. That was attempt \d of 10; the next one/);

    const { page, close } = await open(s.path('workflows', 'stuck'));
    assert.match(await text(page, '#state'), /stuck/);
    assert.deepEqual(await rows(page), ['Workflow code', 'reserve', 'Sleep', 'charge']);
    const charge = await row(page, 'charge').textContent();
    assert.match(charge, /RangeError no route to the bank.*at callBank.*2 to \d.*503 from the bank same error \d times.*at most 10/s);
    assert.match(await row(page, 'reserve').textContent(), /2 attempts.*no route to the bank.*Completed.*B7/s);
    await checkLayout(page, 'small-sdk-stuck');

    await page.goto(new URL(s.path(), page.url()).href);
    await reloadUntil(page, '#problems', /1\s+Step keeps failing: workflow order.*503 from the bank/s);
    assert.doesNotMatch(await text(page, '#problems'), /Retry these/);
    await close();
  });

  test('a run that a step has failed is continued from that step', async () => {
    await start('order', 'failed', { args: [2] });
    const said = await why('failed', /The step charge failed with 503 from the bank on the last of its 2 attempts/);
    assert.match(said, /workflow continue failed/);

    const { page, close } = await open(s.path('workflows', 'failed'));
    assert.match(await text(page, '#steps .step.failed'), /charge\s+failed, 2 attempts/);
    await checkLayout(page, 'small-sdk-failed');
    await page.getByRole('link', { name: 'Continue…' }).click();
    assert.match(await text(page, '#preview'), /charge/);
    await page.getByRole('button', { name: 'Continue 1 workflow' }).click();
    await page.waitForURL(/batch-operations/);
    await page.goto(page.url().replace(/batch-operations.*/, 'workflows/failed'));
    await page.getByText('Reset from run').waitFor();
    await reloadUntil(page, '#steps', /reserve.*2 attempts.*charge\s+failed, 2 attempts/s);
    await close();
  });

  test('a long step runs until its worker dies', async () => {
    const worker = await startAlone('export', 'long', { taskTimeout: '6s' });
    assert.match(await why('long', /The step render has been running since/), /render/);
    const { page, close } = await open(s.path('workflows', 'long'));
    await reloadUntil(page, '#steps', /render\s+running/);
    assert.deepEqual(await rows(page), ['Workflow code', 'fetch', 'render']);
    await checkLayout(page, 'small-sdk-running');

    worker.kill('SIGKILL');
    assert.match(await why('long', /in the step render\. No worker/), /Its worker died or stopped answering in the step render/);
    await reloadUntil(page, '#steps', /render\s+interrupted/);
    await close();
  });

  test('a run waits for a signal, and changed code gets the advice for this SDK', async () => {
    const worker = await startAlone('approval', 'changed');
    assert.match(await why('changed', /is waiting for the signal approve/), /The wait times out at .*workflow signal changed approve/);
    await new Promise((resolve) => worker.once('exit', resolve).kill('SIGKILL'));
    startWorker('changed', 'changed');
    await client.handle('changed').signal('approve', true);
    assert.match(await why('changed', /the difference is about ask and notify/), /Restore the order.*ctx\.patched/);
  });

  test('a misspelt signal is named while the run waits and after its end, and the forms reach its handlers', async () => {
    await start('review', 'misspelt');
    await why('misspelt', /Nothing is wrong\. It is waiting for a condition in its code, and handles the signal approve/);
    await client.handle('misspelt').signal('aprove', 'Ada');
    const unread = /It has received the signal aprove, which its code has not read/;
    assert.doesNotMatch(await why('misspelt', unread), /Nothing is wrong/);

    const { page, close } = await open(s.path('workflows', 'misspelt'));
    await reloadUntil(page, '#answer', unread);
    assert.match(await text(page, '#state'), /waiting with a warning/);
    assert.deepEqual(await rows(page), ['Workflow code', 'ask', 'Condition timeout', 'aprove']);
    assert.match(await text(page, '#history'), /patch ask-first/);
    await checkLayout(page, 'small-sdk-unread');

    await page.locator('#answer a.btn[href*="name=approve"]').click();
    await page.locator('textarea[name=input]').fill('"Ada"');
    await page.getByRole('button', { name: 'Send signal' }).click();
    await page.locator('#steps').waitFor();
    const warning = /Completed after .* Its worker has recorded a warning: .*aprove/;
    await why('misspelt', warning);
    await reloadUntil(page, '#answer', warning);
    await checkLayout(page, 'small-sdk-warning');

    await page.getByRole('link', { name: 'status', exact: true }).click();
    assert.equal(await text(page, '#answer pre'), 'approved by Ada');
    await close();
  });

  test('steps that fail together each have their next attempt, and a cancellation adds no noise', async () => {
    await start('payroll', 'together');
    await why('together', /pay Bo has failed with 503 from the bank\. That was attempt 1 of \d+; the next one begins at/);
    await client.handle('together').cancel();
    await why('together', /Canceled after/);

    const { page, close } = await open(s.path('workflows', 'together'));
    assert.deepEqual(await rows(page), ['Workflow code', 'pay Ada', 'pay Bo', 'unlock']);
    assert.match(await text(page, '#steps'), /pay Ada\s+canceled.*pay Bo\s+canceled/s);
    assert.doesNotMatch(await text(page, '#history'), /steadfast-/);
    await checkLayout(page, 'small-sdk-canceled');
    await close();
  });

  test('a run that its child has failed names the child and the first error', async () => {
    await start('basket', 'parent');
    assert.match(await why('parent', /Its child item failed with RangeError: no route to the bank/), /workflow continue parent/);
  });

  test('a missing workflow and two steps with one name get their own advice', async () => {
    await Promise.all([start('refund', 'unknown'), start('loop', 'twice')]);
    assert.match(await why('unknown', /knows the workflow type refund/), /Add it to the workflows of serve\(\)/);
    assert.match(await why('twice', /two steps have the name/), /Give the second step a name of its own/);
  });
});
