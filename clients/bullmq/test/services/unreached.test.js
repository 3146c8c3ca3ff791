'use strict';
// A copy of a library that the package has not reached must not use Redis in silence. The suite `ways-to-start` tries real tools.
const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const fs = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { test } = require('node:test');
const Redis = require('ioredis');
const { startRedis, url } = require('../support');

const FLAG = ['--require', require.resolve('../../src/register')];

/** Runs a bundle, and returns how it has ended and whether Redis has a job. */
async function runBundled(t, source, flags, env) {
  const [server, folder] = [await startRedis(), fs.mkdtempSync(join(tmpdir(), 'bundle-'))];
  const redis = new Redis({ path: server.path });
  t.after(() => (redis.disconnect(), fs.rmSync(folder, { recursive: true }), server.stop()));
  const contents = `const connection = { path: ${JSON.stringify(server.path)} }; (async () => { ${source} })().then(() => process.exit());`;
  const outfile = join(folder, 'bundle.cjs');
  await require('esbuild').build({ stdin: { contents, resolveDir: __dirname }, outfile, bundle: true, platform: 'node' });
  const { status, stdout, stderr } = spawnSync(process.execPath, [...flags, outfile], { encoding: 'utf8', env: { ...process.env, STEADFAST_JOBS_URL: url, ...env } });
  return { status, stdout, isTold: stderr.includes('The queue shop:mail is not on Steadfast'), hasJob: (await redis.exists('shop:mail:id')) === 1 };
}

const queueOf = (library) => `new (require('${library}').Queue)('mail', { connection, prefix: 'shop' })`;
const OF_BULL = `new (require('bull'))('mail', { redis: connection, prefix: 'shop' })`;
const USES = {
  ...Object.fromEntries(['bullmq', 'bullmq5', 'bullmq5early'].flatMap((library) => [
    [`add of ${library}`, `await ${queueOf(library)}.add('größe', { text: 'ü' })`],
    [`a delayed add of ${library}`, `await ${queueOf(library)}.add('job', {}, { delay: 1000 })`],
    [`a flow of ${library}`, `await new (require('${library}').FlowProducer)({ connection, prefix: 'shop' }).add({ name: 'job', queueName: 'mail' })`],
    [`a worker of ${library}`, `await new Promise(() => new (require('${library}').Worker)('mail', async () => {}, { connection, prefix: 'shop' }))`],
  ])),
  'addBulk of Bull': `await ${OF_BULL}.addBulk([{ data: 1 }, { data: 2 }])`,
  'a worker of Bull': `await ${OF_BULL}.process(async () => {})`,
};

for (const [use, source] of Object.entries(USES)) {
  test(`the flag stops ${use} in a bundle`, async (t) => {
    assert.deepEqual(await runBundled(t, source, FLAG), { status: 1, stdout: '', isTold: true, hasJob: false });
  });
}

test('in a program that survives the error, each add fails and other commands work', async (t) => {
  const source = `process.on('uncaughtException', () => {}); const queue = ${OF_BULL};
    for (const _ of [1, 2]) await queue.add({}).catch((error) => console.log(error.message.includes('steadfast-bullmq-alias')));
    await queue.client.set('own', '*1\\r\\n$4\\r\\nshop:mail:meta'); console.log(await queue.client.strlen('own'));`;
  assert.deepEqual(await runBundled(t, source, FLAG), { status: 0, stdout: 'true\ntrue\n22\n', isTold: false, hasJob: false });
});

test('a program that allows Redis goes on, and one that calls register is warned', async (t) => {
  const add = `await ${OF_BULL}.add({})`;
  const withOptions = `const bundled = require('bullmq'); require('../..').register({ bundled });`;
  const onPurpose = `await new bundled.Queue('mail', { connection, prefix: 'shop' }, bundled.createRedisBackend).add('job', {})`;
  assert.deepEqual(await runBundled(t, add, FLAG, { STEADFAST_JOBS_ALLOW_REDIS: '1' }), { status: 0, stdout: '', isTold: false, hasJob: true });
  assert.deepEqual(await runBundled(t, withOptions + add, []), { status: 0, stdout: '', isTold: true, hasJob: true });
  assert.deepEqual(await runBundled(t, withOptions + onPurpose, FLAG), { status: 0, stdout: '', isTold: false, hasJob: true });
});
