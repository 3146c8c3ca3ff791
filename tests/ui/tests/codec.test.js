// Payloads that workers encrypt, and a codec server that makes them readable for people.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import test, { after, before } from 'node:test';
import { Client, Connection } from '@temporalio/client';
import { codec, startCodecServer } from '../src/codec.js';
import { startServer } from '../src/own_server.js';
import { PATIENCE_MS, until } from '../src/until.js';

const codecServer = await startCodecServer();
const stopServer = await startServer('--ui-codec-endpoint', `${codecServer.address}/{namespace}`, '--ui-codec-pass-access-token');
const { checkPage, open, UI } = await import('../src/browser.js');
const { ADDRESS } = await import('../src/space.js');
const { startWorker } = await import('../src/worker.js');

const dataConverter = { payloadCodecs: [codec] };
const taskQueue = 'encrypted';
let client;
let worker;
before(async () => {
  client = new Client({ connection: await Connection.connect({ address: ADDRESS, connectTimeout: PATIENCE_MS }), dataConverter });
  worker = await startWorker(taskQueue, { dataConverter });
});
after(async () => {
  await worker?.stop();
  await client?.connection.close();
  codecServer.close();
  await stopServer();
});

const start = (type, workflowId, ...args) => client.workflow.start(type, { taskQueue, workflowId, args, memo: { team: 'blue' } });
const address = (id, rest = '') => `/namespaces/default/workflows/${id}${rest}`;
const stored = async (handle, pick) => {
  const { events } = await handle.fetchHistory();
  return events.map(pick).find(Boolean).payloads.map(({ metadata }) => Buffer.from(metadata.encoding).toString());
};

test('a page shows all data decoded, after one call', async () => {
  const handle = await start('Echo', 'order-1', { order: '<b>48213</b>' }, 'second');
  await handle.result();
  assert.deepEqual(await stored(handle, (event) => event.workflowExecutionStartedEventAttributes?.input), ['binary/encrypted', 'binary/encrypted']);
  codecServer.calls.length = 0;
  await fetch(UI + address('order-1'));
  const [call, ...more] = codecServer.calls;
  assert.deepEqual([call.url, call.namespace, more.length], ['/default/decode', 'default', 0]);
  await checkPage(address('order-1'), 'codec');
  const { page, close } = await open(address('order-1'));
  const side = await page.locator('#data').innerText();
  assert.ok(side.includes('"order": "<b>48213</b>"') && side.includes('"second"'), side);
  assert.match(await page.locator('#facts').innerText(), /team\s+blue/);
  assert.ok(!(await page.locator('main').innerText()).includes('binary/encrypted'));
  const [file] = await Promise.all([page.waitForEvent('download'), page.locator('#data').getByLabel('Download input').first().click()]);
  assert.equal(await readFile(await file.path(), 'utf8'), '[{"order":"<b>48213</b>"},\n"second"]');
  await close();
});

test('equal failures are one line, although their encrypted details differ', async () => {
  const handle = await start('Echo', 'failing', 'fail');
  await until(async () => (await handle.describe()).raw.pendingActivities?.some(({ attempt }) => attempt > 3), 'the third attempt');
  const { page, close } = await open(address('failing'));
  await page.locator('.step.pending').getByText('same error').waitFor();
  await close();
  await handle.terminate();
});

test('a history is downloaded as it is stored, or decoded', async () => {
  await (await start('Echo', 'order-2', 'hello')).result();
  const { page, close } = await open(address('order-2'));
  const download = async (name) => {
    const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name, exact: true }).click()]);
    const { events } = JSON.parse(await readFile(await file.path(), 'utf8'));
    const [payload] = events[0].workflowExecutionStartedEventAttributes.input.payloads;
    return Buffer.from(payload.data, 'base64').toString();
  };
  assert.equal(await download('Decoded'), '"hello"');
  assert.notEqual(await download('JSON'), '"hello"');
  await close();
});

test('what is typed into a form is encoded, so that workers can read it', async () => {
  const handle = await start('LoanApproval', 'loan', { applicant: 'a', cents: 1 });
  await until(async () => (await handle.fetchHistory()).events.some((event) => event.timerStartedEventAttributes), 'the loan');
  const { page, close } = await open(address('loan', `/${handle.firstExecutionRunId}/signal`));
  await page.getByLabel('Name of the signal').fill('decide');
  await page.getByLabel('Argument 1').fill('{"approved": true}');
  codecServer.answer = (response) => response.writeHead(403).end();
  await page.getByRole('button', { name: 'Send signal' }).click();
  await page.getByText('The codec server did not encode the arguments, so nothing was sent. It answered 403 Forbidden').waitFor();
  codecServer.answer = undefined;
  await page.getByRole('button', { name: 'Send signal' }).click();
  await page.getByText('Completed at').first().waitFor();
  assert.deepEqual((await handle.result()).decision, { approved: true });
  assert.deepEqual(await stored(handle, (event) => event.workflowExecutionSignaledEventAttributes?.input), ['binary/encrypted']);
  // The same data again, without a new encoding.
  await page.goto(`${UI}/namespaces/default/start-workflow?from=loan`);
  assert.equal(await page.getByLabel('Argument 1').inputValue(), '{"applicant":"a","cents":1}');
  await close();
});

test('a page is useful without the codec server, and says why it does not answer', async () => {
  await (await start('Echo', 'order-3', 'hello')).result();
  codecServer.answer = (response) => response.writeHead(500).end('<b>key store is locked</b>');
  await checkPage(address('order-3'), 'codec-fails');
  const { page, close } = await open(address('order-3'));
  await page.getByText('It answered 500 Internal Server Error: <b>key store is locked</b>').waitFor();
  await page.locator('#data').getByText('binary/encrypted').first().waitFor();
  codecServer.answer = () => {};
  await page.reload();
  await page.getByText('It did not answer within 5 s.').waitFor();
  codecServer.answer = undefined;
  await page.reload();
  await page.locator('#data').getByText('"hello"').first().waitFor();
  assert.equal(await page.getByText('did not decode').count(), 0);
  await close();
});

test("the codec server learns the visitor's access token", async () => {
  await (await start('Echo', 'order-4', 'hello')).result();
  codecServer.calls.length = 0;
  await fetch(UI + address('order-4'), { headers: { authorization: 'Bearer abc', cookie: 'session=1' } });
  assert.equal(codecServer.calls[0].authorization, 'Bearer abc');
});
