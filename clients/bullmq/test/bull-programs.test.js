'use strict';
const assert = require('node:assert/strict');
const { randomUUID } = require('node:crypto');
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { test } = require('node:test');
const { freePort, startServer } = require('../../../tests/shared/node');
const { startProgram } = require('./bull-support');
const { eventually, startProxy } = require('./support');

for (const [type, head] of [['module', "import Bull from 'bull'"], ['commonjs', "const Bull = require('bull')"]]) {
  test(`a program of the type ${type} opens no connection to Redis, and ends by itself`, async (t) => {
    const redis = await startProxy(t);
    redis.cut();
    const { port } = new URL(redis.url);
    const source = `${head};
      ['redis://127.0.0.1:${port}', { redis: { port: ${port} } }, { createClient: () => process.exit(1) }].forEach(async (options, index) => {
        const queue = new Bull('${randomUUID()}' + index, options);
        queue.process(5, async () => 'done');
        console.log(await (await queue.add({})).finished());
        await queue.close();
      });`;
    const { ended } = startProgram(t, source, { type, env: { NODE_OPTIONS: '--no-deprecation' } });
    assert.deepEqual([await ended, redis.turnedAway], [{ code: 0, said: 'done\n'.repeat(3) }, 0]);
  });
}

test('a worker closes while the server is away', async (t) => {
  const proxy = await startProxy(t);
  const source = `const queue = require('bull')('${randomUUID()}');
    queue.process(2, async () => {});
    queue.once('error', () => queue.close());
    const heard = (name) => new Promise((resolve) => queue.once(name, resolve));
    // A close waits for a call that may have taken a job. Once the queue is drained, and a later call is answered, there is none.
    const drained = heard('completed').then(() => queue.drained || heard('drained'));
    Promise.all([drained, heard('global:completed'), queue.add({})]).then(() => queue.count()).then(() => console.log('idle'));`;
  const program = startProgram(t, source, { env: { STEADFAST_JOBS_URL: proxy.url } });
  await eventually(program.said);
  proxy.cut();
  assert.deepEqual(await program.ended, { code: 0, said: 'idle\n' });
});

test('no job is lost when the server and the workers are killed', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'bull-'));
  const server = await startServer(['-f', join(folder, 'db'), '--http-port', String(await freePort())]);
  t.after(() => server.kill().finally(() => rmSync(folder, { recursive: true })));
  const head = "const queue = require('bull')('kills', { settings: { lockDuration: 2000, stalledInterval: 300, maxStalledCount: 100 } });";
  const start = (source) => startProgram(t, head + source, { env: { STEADFAST_JOBS_URL: server.url } });
  const work = (count) => start(`let left = ${count}; queue.process(4, (job, done) => (left-- > 0 ? done(null, job.data.n) : console.log('stuck')));`);
  const producer = start('(async () => { for (let n = 1; n <= 200; n++) await queue.add({ n }); await queue.close(); })();');
  for (const count of [20, 40]) {
    const worker = work(count);
    await eventually(worker.said);
    await server.restart();
    worker.child.kill('SIGKILL');
  }
  work(Infinity);
  assert.deepEqual(await producer.ended, { code: 0, said: '' });
  const call = async (operation, args) => (await fetch(`${server.url}/jobs/v1/default/kills/${operation}`, { method: 'POST', body: JSON.stringify(args) })).json();
  await eventually(async () => (await call('describe', {})).counts.completed >= 200);
  const { jobs } = await call('list', { state: 'completed', limit: 1000 });
  assert.deepEqual([jobs.length, new Set(jobs.map(({ result }) => result)).size], [200, 200]);
});
