// samples/agent as a person uses it: with `samples/run agent`, a browser, and the `kill -9` that it prints.

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { checkLayout, closePage, newPage } from '../src/browser.js';
import { binary } from '../src/own_server.js';
import { until } from '../src/until.js';

const RUN = fileURLToPath(new URL('../../../samples/run', import.meta.url));
const KEY = 'the-key-of-the-mock';
const env = { ...process.env, STEADFAST_BIN: binary(), MODEL_API_KEY: KEY };
assert.equal(spawnSync(RUN, ['compile-agent'], { stdio: ['ignore', 'ignore', 'inherit'] }).status, 0, 'samples/run compile-agent');

/// Starts the sample, and opens its page.
async function start(t, ...flags) {
  const data = await mkdtemp(join(tmpdir(), 'agent-'));
  const sample = spawn(RUN, ['agent', '--port', '0', '--data', data, ...flags], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(sample, 'exit');
  let said = '';
  sample.stdout.on('data', (part) => (said += part));
  const page = await newPage();
  const errors = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  t.after(async () => {
    await closePage(page);
    sample.kill();
    await ended;
    await rm(data, { recursive: true, maxRetries: 3 });
    assert.deepEqual(errors, []);
  });
  await page.goto(await until(() => /^Chat: +(\S+)\n/m.exec(said)?.[1], 'the start of the sample'));
  const lastPid = (name) => Number([...said.matchAll(new RegExp(`The ${name} runs.* kill -9 (\\d+)`, 'g'))].at(-1)[1]);
  const killed = new Set();
  return {
    page,
    refunds: async () => (await readdir(join(data, 'refunds')).catch(() => [])).length,
    lines: (selector = 'li') => page.locator(`#chat ${selector}`).filter({ hasText: /./ }).allTextContents(),
    shows: (words) => page.locator('#chat').getByText(words).first().waitFor(),
    async crash(...names) {
      // What the page shows may be from before the last crash, so it does not prove that the processes are back.
      await until(() => names.every((name) => !killed.has(lastPid(name))), 'the restart');
      for (const pid of names.map(lastPid)) {
        killed.add(pid);
        process.kill(pid, 'SIGKILL');
      }
    },
    async ask(question) {
      await page.getByLabel('Your question').fill(question);
      await page.keyboard.press('Enter');
    },
  };
}

/// An endpoint whose calls the test answers one by one.
async function mock(t) {
  const calls = [];
  const server = createServer(async (request, response) => {
    const event = (data) => {
      if (!response.headersSent) response.writeHead(200, { 'content-type': 'text/event-stream' });
      response.write(`: comment\r\ndata: ${typeof data === 'string' ? data : JSON.stringify(data)}\r\n\r\n`);
    };
    calls.push({
      request,
      response,
      event,
      body: JSON.parse(Buffer.concat(await request.toArray())),
      send: (delta) => event({ choices: [{ delta }] }),
      end: () => (event('[DONE]'), response.end()),
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const stop = () => (server.close(), server.closeAllConnections());
  t.after(stop);
  return { stop, flags: ['--model-url', `http://127.0.0.1:${server.address().port}/v1/`, '--model', 'mock'], next: () => until(() => calls.shift(), 'a call of the model') };
}

test('the scripted chat goes on after crashes in an answer and while the approval waits', async (t) => {
  const { page, ask, shows, lines, crash, refunds } = await start(t);
  await ask('Refund order 42');
  await shows('Let me');
  await crash('server', 'worker');
  await page.getByRole('button', { name: 'Approve' }).waitFor();
  await checkLayout(page, 'agent');
  await crash('server', 'worker');
  await page.reload();
  await page.getByRole('button', { name: 'Approve' }).waitFor();
  assert.equal(await refunds(), 0);
  await page.getByRole('button', { name: 'Approve' }).click();
  await shows('Is there anything else?');
  const expected = [
    'Refund order 42',
    'Let me look at order 42 first. I want to see what you have bought, what you have paid for it, and whether it has arrived.',
    'look_up_order {"order":"42"}\nOrder 42 is a teapot for 24 euros, and it has arrived broken.',
    'I can refund this order, but a person has to approve that.',
    'The agent wants to call refund_order {"order":"42"}',
    'Approved',
    'refund_order {"order":"42"}\nThe 24 euros for order 42 are on their way back.',
    'The 24 euros for order 42 are on their way back. Is there anything else?',
  ];
  assert.deepEqual(await lines(), expected);
  await page.reload();
  await shows('Is there anything else?');
  assert.deepEqual(await lines(), expected);
  assert.equal(await refunds(), 1);
});

test('a named endpoint', async (t) => {
  const model = await mock(t);
  const { page, ask, shows, lines, crash, refunds } = await start(t, ...model.flags);

  await t.test('answers again after a crash, and the page drops the failed attempt', async () => {
    await ask('<b>Hello</b>');
    const first = await model.next();
    assert.deepEqual([first.request.url, first.request.headers.authorization, first.body.model], ['/v1/chat/completions', `Bearer ${KEY}`, 'mock']);
    first.send({ content: 'Good mor' });
    await shows('Good mor');
    await crash('server', 'worker');
    // This question is typed while nothing runs.
    await ask('Refund order 7');
    await page.reload();
    const second = await model.next();
    for (const content of ['Hi ', '<i>🦀']) second.send({ content });
    second.end();
    await shows('Refund order 7');
    assert.deepEqual(await lines(), ['<b>Hello</b>', 'Hi <i>🦀', 'Refund order 7']);
  });

  await t.test('calls tools, and learns what was wrong or declined', async () => {
    const call = await model.next();
    assert.deepEqual(call.body.tools.map((tool) => tool.function.name), ['look_up_order', 'refund_order']);
    call.send({ tool_calls: [{ index: 0, id: 'a', function: { name: 'fly', arguments: '{}' } }, { index: 1, id: 'b', function: { name: 'refund_order', arguments: '{"or' } }] });
    call.send({ tool_calls: [{ index: 1, function: { arguments: 'der": 7}' } }] });
    call.end();
    await shows('refund_order {"order": 7}');
    await page.getByRole('button', { name: 'Decline' }).click();
    const last = await model.next();
    assert.deepEqual(last.body.messages.slice(-2), [
      { role: 'tool', tool_call_id: 'a', content: 'Error: there is no tool "fly".' },
      { role: 'tool', tool_call_id: 'b', content: 'A person has declined this call.' },
    ]);
    last.send({ content: 'No refund.' });
    last.end();
    await shows('No refund.');
    assert.equal(await refunds(), 0);
  });

  await t.test('is asked again if it stops in the middle', async () => {
    await ask('Again');
    const cut = await model.next();
    cut.send({ content: 'Half' });
    cut.response.end();
    const whole = await model.next();
    whole.send({ content: 'Whole' });
    whole.end();
    await shows('Whole');
    assert.deepEqual((await lines()).slice(-2), ['Again', 'Whole']);
  });

  await t.test('may answer with more pieces than a stream takes appends, and the chat goes on in its next stream', async () => {
    await ask('At length');
    const long = await model.next();
    for (let piece = 0; piece < 51_000; piece++) long.send({ content: 'a ' });
    long.end();
    await ask('In short');
    const short = await model.next();
    short.send({ content: 'Brief' });
    short.end();
    await shows('Brief');
    await page.reload();
    await shows('Brief');
    assert.deepEqual((await lines()).slice(-4), ['At length', 'a '.repeat(51_000), 'In short', 'Brief']);
  });

  await t.test('gets a clear error for a wrong key, URL or answer', async () => {
    const faults = [
      [({ response }) => response.writeHead(401).end(`${KEY} is wrong`), /answered 401: “\[key\] is wrong”. Check the key in MODEL_API_KEY/],
      [({ response }) => response.writeHead(404).end('no route'), /answered 404: “no route”. Check --model-url/],
      [({ response }) => response.end('<html>Welcome'), /not answered with server-sent events, but with “<html>Welcome”/],
      [({ event }) => event('nonsense'), /no chunk of a chat completion: “nonsense”/],
      [({ end }) => end(), /neither text nor a call/],
    ];
    for (const [answer, error] of faults) {
      await ask('And now?');
      answer(await model.next());
      await shows(error);
    }
    model.stop();
    await ask('And now?');
    await shows(/cannot be reached: connect ECONNREFUSED .* Check --model-url\.$/);
    assert.equal((await lines('.error')).length, faults.length + 1);
  });
});

test('wrong flags are refused with their cause', () => {
  for (const [flags, error] of [
    [['--model-url', 'localhost:11434', '--model', 'm'], /begins with http:\/\/ or https:\/\//],
    [['--model', 'm'], /--model-url and --model must be given together/],
    [['--port', 'x'], /--port needs a number/],
  ]) {
    const { status, stderr } = spawnSync(RUN, ['agent', ...flags], { env, encoding: 'utf8' });
    assert.equal(status, 1);
    assert.match(stderr, error);
  }
});
