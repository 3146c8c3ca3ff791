'use strict';
// Whole programs with BullMQ 5 and the preloaded module: their start, their end, and their deaths.
const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { after, before, test } = require('node:test');
const { register } = require('..');
const { freePort, startServer } = require('../../../tests/shared/node');
const { PACKAGES, connection, sceneOf } = require('./bullmq5-support');
const { eventually, startProxy } = require('./support');

const folder = mkdtempSync(join(tmpdir(), 'bullmq5-'));
let server;
before(async () => {
  server = await startServer(['--headless', '--log-level', 'error', '--http-port', String(await freePort()), '--db-filename', join(folder, 'jobs.db')]);
  register({ url: server.url, timeoutMs: 120_000 });
});
after(() => server.kill().finally(() => rmSync(folder, { recursive: true })));

/** Returns the exit code or signal of a program. */
async function run(t, from, type, body) {
  const [names, file] = ['{ Queue, QueueEvents, Worker }', JSON.stringify(require.resolve(from))];
  const head = type === 'module' ? `import ${names} from ${file}` : `const ${names} = require(${file})`;
  const source = `${head}; const connection = ${JSON.stringify(connection)}; (async () => { ${body} })()`;
  const flags = ['--import', require.resolve('../src/register'), '--input-type', type, '--eval', source];
  const child = spawn(process.execPath, flags, { env: { ...process.env, STEADFAST_JOBS_URL: server.url }, stdio: ['ignore', 'ignore', 'inherit'] });
  t.after(() => child.kill('SIGKILL'));
  const [code, signal] = await once(child, 'exit');
  return code ?? signal;
}

for (const from of PACKAGES) {
  for (const type of ['module', 'commonjs']) {
    test(`${from}: a program of the type ${type} works, and ends by itself`, { timeout: 120_000 }, async (t) => {
      const { name, queue } = sceneOf(t, require(from));
      const program = `
        const [name, options] = ['${name}', { connection, stalledInterval: 1e6, lockDuration: 1e6 }];
        await Promise.all([new Worker(name, async () => {}, options).close(), new QueueEvents(name, options).close()]);
        const all = [new Queue(name, options), new QueueEvents(name, options), new Worker(name, async () => {}, options)];
        const job = await all[0].add('job', {}, { repeat: { every: 1e11, immediately: true } });
        await job.waitUntilFinished(all[1]);
        await Promise.all(all.map((it) => it.close()));`;
      assert.equal(await run(t, from, type, program), 0);
      assert.deepEqual(await queue.getJobCounts('completed', 'delayed'), { completed: 1, delayed: 1 });
    });
  }

  test(`${from}: no job is lost when a worker and the server are killed`, { timeout: 240_000 }, async (t) => {
    const { name, queue, worker } = sceneOf(t, require(from));
    const options = { concurrency: 5, lockDuration: 1000, stalledInterval: 100, maxStalledCount: 1000 };
    const add = () => Promise.all(Array.from({ length: 50 }, () => queue.add('job', {})));
    queue.on('error', () => {});
    await add();
    const victim = `let count = 0; new Worker('${name}', async () => ++count === 15 && process.kill(process.pid, 'SIGKILL'), ${JSON.stringify({ connection, ...options })})`;
    assert.equal(await run(t, from, 'commonjs', victim), 'SIGKILL');
    await queue.add('tick', {}, { repeat: { every: 100, limit: 5 } });
    const survivor = worker(async () => {}, options).on('error', () => {});
    await new Promise((resolve) => survivor.once('completed', resolve));
    await Promise.all([add(), server.restart()]);
    await eventually(async () => (await queue.getCompletedCount()) >= 105);
    assert.equal(await queue.getJobCountByTypes(), 105);
  });
}

for (const from of [...PACKAGES, 'bullmq']) {
  for (const stop of ['pause', 'close']) {
    test(`${from}: ${stop} of a worker that is not connected neither waits for runRetryDelay nor emits drained`, { timeout: 120_000 }, async (t) => {
      const proxy = await startProxy(t);
      proxy.cut();
      const program = `
        process.env.STEADFAST_JOBS_URL = '${proxy.url}';
        const worker = new Worker('away', async () => {}, { connection, skipStalledCheck: true, runRetryDelay: 1e6 });
        worker.on('drained', () => process.exit(2));
        await new Promise((resolve) => worker.on('error', resolve));
        await worker.${stop}();
        process.exit(7);`;
      assert.equal(await run(t, from, 'commonjs', program), 7);
    });
  }
}
