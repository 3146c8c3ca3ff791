// The page of a run shows its streams while they are written.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { after, test } from 'node:test';
import { checkPage, closePage, open, text, UI } from '../src/browser.js';
import { COMPLETE, HOSTILE, space } from '../src/space.js';
import { until } from '../src/until.js';

const s = await space('streams');
const HTTP = `http://${process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243'}`;
after(() => s.close());

async function request(path, method, body, headers) {
  const answer = await fetch(HTTP + path, { method, body, headers });
  assert.ok(answer.ok, `${method} ${path}: ${await answer.clone().text()}`);
  return answer;
}

/// Creates a stream. `owner` has the parts of its path.
async function create(owner, name, type = 'application/json') {
  const path = `/streams/${[s.namespace, ...owner, name].map(encodeURIComponent).join('/')}`;
  const send = (method, body, headers) => request(path, method, body, { 'content-type': type, ...headers });
  await send('PUT');
  return {
    append: (body) => send('POST', body),
    close: () => send('POST', undefined, { 'stream-closed': 'true' }),
    remove: () => send('DELETE'),
    /// A function that appends JSON messages for this attempt.
    producer(id, attempt) {
      let sequence = 0;
      return (...messages) => send('POST', JSON.stringify(messages), { 'producer-id': id, 'producer-epoch': attempt, 'producer-seq': sequence++ });
    },
  };
}

/// A workflow that no worker takes, and the path of its page.
async function workflow(id) {
  await s.start(id, { queue: id });
  return s.path('workflows', id);
}

const TEXT = '.entries[data-view=text]';
const blocks = (page, selector = '*') => page.locator(`${TEXT} > ${selector}`).allTextContents();
const shows = (page, words) => page.locator(TEXT).getByText(words).first().waitFor();
const says = (page, state) => page.locator('.stream').getByRole('status').getByText(state).first().waitFor();
const delta = (words) => ({ type: 'text-delta', id: '0', delta: words });

test('deltas read as text, a failed attempt is set apart, and the messages stay available', async () => {
  const path = await workflow('answer');
  const stream = await create(['workflows', 'answer'], 'answer');
  const [first, second, other] = [stream.producer('model', 1), stream.producer('model', 2), stream.producer('other', 1)];
  await first(delta('The pot '), delta('is '));
  const { page, close } = await open(path);
  await shows(page, 'The pot is');
  await first(delta('bro'));
  await other(delta('Meanwhile'));
  await second(delta('Your teapot '), { choices: [{ delta: { content: 'has arrived.\nSorry!' } }] });
  await second(...Array(3).fill({ type: 'tool-input-delta', inputTextDelta: '{' }));
  await stream.append('{"order": 9007199254740993}');
  await shows(page, '9007199254740993');
  assert.deepEqual(await blocks(page, '.failed'), ['The pot is bro']);
  assert.deepEqual(await blocks(page, '.text:not(.failed)'), ['Meanwhile', 'Your teapot has arrived.\nSorry!']);
  assert.match((await blocks(page, '.mark')).join(), /^Attempt 2 of model begins/);
  assert.equal((await blocks(page, '.message')).length, 2);

  await page.getByRole('button', { name: 'Messages' }).click();
  assert.equal(await page.locator('[data-view=raw] > .message:visible').count(), 10);
  assert.deepEqual((await page.locator('[data-view=raw] > .failed').allTextContents()).map(JSON.parse), ['The pot ', 'is ', 'bro'].map(delta));
  const [download] = await Promise.all([page.waitForEvent('download'), page.locator('.stream').getByText('Download').click()]);
  const lines = (await readFile(await download.path(), 'utf8')).trimEnd().split('\n');
  assert.deepEqual(lines.map(JSON.parse).filter((entry) => entry.retry).map(({ producer, attempt }) => [producer, attempt]), [['model', 2]]);
  assert.match(lines[10], /"data":{"order": 9007199254740993}}$/);

  // The page reads itself again, and the stream stays as the visitor has left it.
  await s.work(COMPLETE, 'answer');
  await page.getByText('Completed at').first().waitFor();
  await says(page, 'Ended');
  assert.equal(await page.locator('[data-view=raw] > .message:visible').count(), 10);
  await close();
  await checkPage(path, 'stream-workflow', {}, (shown) => says(shown, 'Ended'));
});

test('on each kind of page a stream appears, grows and goes', async (t) => {
  const app = createServer((_, response) => response.writeHead(206, { 'x-inngest-sdk': 'js' }).end('[{"id": "s", "op": "Sleep", "name": "1h"}]'));
  await once(app.listen(0, '127.0.0.1'), 'listening');
  t.after(() => (app.close(), app.closeAllConnections()));
  const url = `http://127.0.0.1:${app.address().port}/`;
  const inngest = (path, body) => request(path, 'POST', JSON.stringify(body), { 'x-inngest-env': s.namespace });
  await inngest('/fn/register', { appName: 'app', url, functions: [{ id: 'f', triggers: [{ event: 'go' }], steps: { step: { runtime: { url } } } }] });
  await inngest('/e/any', { name: 'go' });
  const run = await until(async () => (await (await request(`/api/v1/namespaces/${s.namespace}/function-runs`)).json()).runs?.[0].id);
  const id = 'a/b?c=d&e <i> ';
  await s.startActivity(id);
  await request(`/jobs/v1/${s.namespace}/exports/add`, 'POST', JSON.stringify({ id, name: 'export' }));
  const kinds = [
    [['workflows', id], await workflow(id)],
    [['activities', id], s.path('activities', id)],
    [['jobs', 'exports', id], s.path('job-queues', 'exports', 'jobs', id)],
    [['function-runs', run], s.path('function-runs', run)],
  ];
  await Promise.all(kinds.map(async ([owner, path]) => {
    const { page } = await open(path);
    assert.doesNotMatch(await text(page), /Streams/);
    const stream = await create(owner, 'log', 'text/plain');
    await says(page, 'Live');
    // The second character is split.
    const bytes = Buffer.from('A🦀 line\nanother line');
    for (const part of [bytes.subarray(0, 3), bytes.subarray(3, 9), bytes.subarray(9)]) await stream.append(part);
    await shows(page, 'another line');
    assert.deepEqual(await blocks(page), [bytes.toString()], path);
    await checkPage(path, `stream-of-${owner[0]}`, {}, (shown) => shows(shown, 'another line'));
    await stream.remove();
    await page.locator('#streams').waitFor({ state: 'hidden' });
    await closePage(page);
  }));
});

test("a workflow's own stream shows what is published to it", async () => {
  const path = await workflow('library');
  const json = (value) => ({ metadata: { encoding: Buffer.from('json/plain') }, data: Buffer.from(JSON.stringify(value)) });
  // The library sends each item as an encoded Payload: its metadata is field 1, and its data field 2.
  const field = (number, ...parts) => Buffer.concat([Buffer.from([number * 8 + 2, Buffer.concat(parts).length]), ...parts]);
  const encoded = (value) => Buffer.concat([field(1, field(1, Buffer.from('encoding')), field(2, Buffer.from('json/plain'))), field(2, json(value).data)]);
  const publish = (sequence, ...words) => {
    const items = words.map((word) => ({ topic: 'tokens', data: encoded({ type: 'response.output_text.delta', delta: word }).toString('base64') }));
    return s.service.signalWorkflowExecution({
      namespace: s.namespace, workflowExecution: { workflowId: 'library' }, signalName: '__temporal_workflow_stream_publish',
      input: { payloads: [json({ items, publisher_id: 'p', sequence })] },
    });
  };
  const { page, close } = await open(path);
  await publish(1, 'Once ', 'upon ');
  await shows(page, 'Once upon');
  await publish(2, 'a time');
  await shows(page, 'Once upon a time');
  assert.match(await text(page, '.stream summary'), /^Workflow Stream/);
  await close();
});

test('what users write stays text', async () => {
  const path = await workflow('hostile');
  const html = '<img src=x onerror=alert(1)><script>alert(1)</script>';
  const stream = await create(['workflows', 'hostile'], `${html}/&name=x`);
  await stream.producer(html, 1)(...HOSTILE, { type: `${html}delta` });
  await stream.producer(html, 2)(html);
  await (await create(['workflows', 'hostile'], 'page', 'text/html')).append(html);
  await (await create(['workflows', 'hostile'], 'bytes', 'application/octet-stream')).append(Buffer.from([0, 255, 1]));
  const { page, close } = await open(path);
  await until(async () => (await blocks(page, '.text')).length === 3, 'all streams');
  await shows(page, '3 bytes of binary data: 00ff01');
  assert.deepEqual((await blocks(page, '.text')).sort(), [HOSTILE.join(''), html, html].sort());
  assert.equal(await page.locator('#streams :is(img, script)').count(), 0);
  const file = await fetch(`${UI}${s.path('streams', 'download')}?workflow_id=hostile&name=page`);
  assert.deepEqual([file.headers.get('content-type'), await file.text()], ['application/octet-stream', html]);
  await close();
  await checkPage(path, 'stream-hostile', {}, (shown) => shows(shown, 'Attempt 2'));
});

test('a long stream keeps the page small, and its end is in reach', async () => {
  const path = await workflow('long');
  const stream = await create(['workflows', 'long'], 'rows');
  for (let part = 0; part < 5; part++) await stream.append(JSON.stringify(Array.from({ length: 5000 }, (_, index) => ({ row: part * 5000 + index }))));
  const { page, close } = await open(path);
  await shows(page, 'has skipped to its end');
  assert.ok(await page.getByText('Read on').isHidden());
  await says(page, 'Live');
  await stream.append(JSON.stringify(Array(30).fill('word '.repeat(2000))));
  await stream.append('"the end"');
  await shows(page, /the end$/);
  assert.ok((await text(page, TEXT)).length <= 101_000);
  assert.ok((await page.locator('.entries > *').count()) <= 2000);
  await page.getByText('The page keeps only the last part').waitFor();

  await stream.close();
  await page.reload();
  await page.getByRole('button', { name: 'Read on' }).click();
  await says(page, 'Ended');
  await shows(page, /the end$/);
  const file = await fetch(`${UI}${s.path('streams', 'download')}?workflow_id=long&name=rows`);
  assert.equal((await file.text()).trimEnd().split('\n').length, 25_031);
  await close();
});

test('many tabs all follow the stream, and only two of them hold a connection', async () => {
  const path = await workflow('tabs');
  const stream = await create(['workflows', 'tabs'], 'log', 'text/plain');
  const { page, close } = await open(path);
  const tabs = [page];
  while (tabs.length < 8) {
    tabs.push(await page.context().newPage());
    await tabs.at(-1).goto(UI + path);
  }
  for (const tab of tabs) await says(tab, 'Live');
  const waiting = new Set();
  let most = 0;
  page.context().on('request', (asked) => asked.url().endsWith('&wait') && (most = Math.max(most, waiting.add(asked).size)));
  page.context().on('response', (answer) => waiting.delete(answer.request()));
  for (const word of ['one ', 'two ']) {
    await stream.append(word);
    for (const tab of tabs) await shows(tab, word);
  }
  await until(() => most > 0, 'a request that waits');
  // The events of different tabs may overtake each other.
  assert.ok(most <= 4, `${most} requests have waited at once`);
  await close();
});

test('a failure of the list or of a read loses nothing', async () => {
  await s.startActivity('outage');
  const stream = await create(['activities', 'outage'], 'log', 'text/plain');
  const { page } = await open(s.path('activities', 'outage'));
  await page.route('**/streams/entries?*', (route) => route.fulfill({ status: 503 }));
  await stream.append('one ');
  await says(page, 'Offline');
  await page.route('**/activities/outage', (route) => route.fulfill({
    contentType: 'text/html', body: '<title>No list</title><div id="streams" data-live data-unknown hidden></div>',
  }));
  await until(async () => (await page.title()) === 'No list', 'the refresh');
  await stream.append('two');
  await page.unroute('**/streams/entries?*');
  await shows(page, 'two');
  assert.deepEqual(await blocks(page), ['one two']);
  await closePage(page);
});
