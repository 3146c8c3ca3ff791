'use strict';
// The harness must not turn a failure into a pass.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { mkdtempSync, rmSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { after, test } = require('node:test');
const { MissedWindow, StallMeter, freePort, spawnGuarded, startServer, until, withTimeWindow } = require('.');

const folder = mkdtempSync(join(tmpdir(), 'harness-'));
after(() => rmSync(folder, { recursive: true }));

function startMock(script) {
  const program = join(folder, 'mock');
  writeFileSync(program, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return startServer([], { program });
}

test('a server keeps its port and its data over a restart', async (t) => {
  const server = await startServer(['--headless', '--http-port', await freePort(), '-f', join(folder, 'a.db')]);
  t.after(() => server.stop());
  const namespaces = `${server.url}/api/v1/namespaces`;
  await fetch(namespaces, { method: 'POST', body: JSON.stringify({ namespace: 'kept', workflowExecutionRetentionPeriod: '86400s' }) });
  await server.restart();
  assert.equal((await fetch(`${namespaces}/kept`)).status, 200);
});

test('a panic fails the test, although the server has lived on', async (t) => {
  t.mock.method(process.stderr, 'write', () => true);
  const server = await startMock('echo "a thread panicked" >&2; echo "Access: open"; exec cat');
  await assert.rejects(server.kill(), /a thread panicked/);
});

test('a server that does not start fails the test', async () => {
  await assert.rejects(startMock('exit 3'), /has ended by itself \(3\)/);
  await assert.rejects(startServer([], { program: join(folder, 'missing') }), { code: 'ENOENT' });
});

test('a server ends when its test is killed', async () => {
  const port = await freePort();
  const script = `require('.').startServer(['--headless', '--http-port', ${port}]).then(() => console.log('ready'))`;
  const owner = spawnGuarded(process.execPath, ['-e', script], { cwd: __dirname });
  const answers = () => fetch(`http://127.0.0.1:${port}/readyz`).then(() => true, () => false);
  await once(owner.stdout, 'data');
  assert.ok(await answers());
  owner.kill('SIGKILL');
  await until(async () => !(await answers()));
});

test('a wait fails at its timeout, and at the first error', async () => {
  await assert.rejects(until(() => false, 'rain', 20), /timed out waiting for rain/);
  await assert.rejects(until(() => assert.fail('wrong')), { message: 'wrong' });
});

test('late work is a missed window only after a stall that is long enough, and that came during the work', async () => {
  const began = performance.now();
  let answer;
  const stalls = new StallMeter(() => new Promise((resolve) => (answer = resolve)));
  await until(() => stalls.longest() >= 200);
  const stopped = stalls.stop();
  answer();
  await stopped;
  assert.ok(stalls.errorForLate('late', began, 200) instanceof MissedWindow);
  for (const error of [stalls.errorForLate('late', began, 3_600_000), stalls.errorForLate('late', performance.now() + 3_600_000, 200)]) {
    assert.ok(!(error instanceof MissedWindow));
    assert.match(error.message, /^late, and no stall of the machine explains that/);
  }
});

test('only a missed window begins a test again, with a line for each repeat, and not for ever', async (t) => {
  const log = t.mock.method(console, 'log', () => {});
  await assert.rejects(withTimeWindow('one', async (scale) => assert.ok(scale > 1, 'ran twice')), /ran twice/);
  await assert.rejects(withTimeWindow('two', () => Promise.reject(new MissedWindow('late'))), MissedWindow);
  assert.deepEqual(log.mock.calls.flatMap((call) => call.arguments), ['REPEATED two: late', 'REPEATED two: late']);
});
