'use strict';
// Programs that have installed the package: no queue of theirs may go to Redis unnoticed.
const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const fs = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { after, test } = require('node:test');
const { promisify } = require('node:util');
const { scene, url } = require('./support');

const PACKAGE = join(__dirname, '..');
const MODULES = join(PACKAGE, '../../node_modules');
const folder = fs.mkdtempSync(join(tmpdir(), 'preload-'));
after(() => fs.rmSync(folder, { recursive: true }));

fs.mkdirSync(join(folder, 'node_modules'));
fs.symlinkSync(PACKAGE, join(folder, 'node_modules/steadfast-bullmq'));
for (const name of fs.readdirSync(MODULES)) fs.symlinkSync(join(MODULES, name), join(folder, 'node_modules', name));
for (const part of ['package.json', 'dist/cjs']) {
  fs.cpSync(join(MODULES, 'bullmq', part), join(folder, 'node_modules/second', part), { recursive: true });
}

/** No Redis is there, and a queue that looks for it fails at once. */
const CONNECTION = `{ path: ${JSON.stringify(join(folder, 'no-redis'))}, retryStrategy: null }`;
const LINE = `require('bullmq').setDefaultBackendFactory(require('steadfast-bullmq').steadfast({ url: '${url}', apiKey: async () => undefined }));`;

function write(name, text) {
  fs.writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const run = (args, env) => promisify(execFile)(process.execPath, args, { cwd: folder, env: { ...process.env, STEADFAST_JOBS_URL: url, ...env } });
const names = async (queue) => (await queue.getWaiting()).map((job) => job.name).sort();

write('early.mjs', `import { Queue } from 'bullmq'; export const early = new Queue(process.argv[2], { connection: ${CONNECTION} });`);
const COPIES = write(
  'copies.mjs',
  `import { createRequire } from 'node:module';
  import { early } from './early.mjs';
  const second = new (createRequire(import.meta.url)('second').Queue)(early.name, { connection: ${CONNECTION} });
  await Promise.all([early.add('early', {}), second.add('second', {})]);
  await Promise.all([early.close(), second.close()]);`,
);

for (const flag of ['--import', '--require']) {
  test(`${flag} reaches a queue that a module makes at once, and a second copy of BullMQ`, async (t) => {
    const { name, queue } = scene(t);
    await run([flag, 'steadfast-bullmq/register', COPIES, name]);
    assert.deepEqual(await names(queue), ['early', 'second']);
  });
}

test('the flag reaches a process that is started without it', async (t) => {
  const { name, queue } = scene(t);
  const parent = write('parent.cjs', `require('node:child_process').execFileSync(process.execPath, process.argv.slice(2));`);
  await run(['--import', 'steadfast-bullmq/register', parent, COPIES, name]);
  assert.deepEqual(await names(queue), ['early', 'second']);
});

test('the line warns of a queue that it does not reach, unless Redis is allowed', async () => {
  const make = (copy) => `const queue = new (require('${copy}').Queue)('q', { connection: ${CONNECTION} }).on('error', () => {});`;
  const use = `setImmediate(() => queue.add('job', {}).catch(() => setImmediate(process.exit)));`;
  const [early, other] = [write('before.cjs', make('bullmq') + LINE + use), write('other.cjs', LINE + make('second') + use)];
  const ends = await Promise.all([run([early]), run([other]), run([early], { STEADFAST_JOBS_ALLOW_REDIS: '1' })]);
  assert.deepEqual(ends.map(({ stderr }) => stderr.includes('A queue uses Redis')), [true, true, false]);
});

test('two copies of the package warn once', async () => {
  fs.cpSync(join(PACKAGE, 'src'), join(folder, 'node_modules/twin'), { recursive: true });
  const use = `new (require('second').Queue)('q', { connection: ${CONNECTION} }).on('error', () => {}).add('job', {}).catch(() => setImmediate(process.exit));`;
  const steps = [LINE, LINE.replace('steadfast-bullmq', 'twin'), use].map((step) => `setImmediate(() => { ${step} });`);
  const { stderr } = await run([write('twins.cjs', steps.join(''))]);
  assert.equal(stderr.match(/A queue uses Redis/g).length, 1);
});

const PROCESSOR = write(
  'processor.mjs',
  `import { Queue } from 'bullmq';
  const next = new Queue(process.env.NEXT, { connection: ${CONNECTION} });
  export default async (job) => void (await next.add(job.name, {}));`,
);
const sandboxes = (setup) => `${setup}
  const { Queue, Worker } = require('bullmq');
  const kinds = { process: {}, thread: { useWorkerThreads: true }, 'own flags': { workerForkOptions: { execArgv: [], env: { NEXT: process.env.NEXT } } } };
  Promise.all(Object.entries(kinds).map(async ([kind, options]) => {
    await new Queue(process.env.NEXT + kind, { connection: {} }).add(kind, {});
    const worker = new Worker(process.env.NEXT + kind, ${JSON.stringify(PROCESSOR)}, { connection: {}, lockDuration: 600000, ...options });
    await new Promise((resolve, reject) => worker.on('completed', resolve).on('failed', (_, error) => reject(error)));
    await worker.close();
  })).then(() => process.exit());`;

test('the line alone reaches sandboxes, with its options', async (t) => {
  const { name, queue } = scene(t);
  await run([write('line.cjs', sandboxes(LINE))], { NEXT: name, STEADFAST_JOBS_URL: 'wrong' });
  assert.deepEqual(await names(queue), ['own flags', 'process', 'thread']);
});

test('the module reaches sandboxes, and reads the environment only when it needs it', async (t) => {
  const { name, queue } = scene(t);
  const program = write('module.cjs', sandboxes(`process.env.STEADFAST_JOBS_URL = '${url}';`));
  await run(['--import', 'steadfast-bullmq/register', program], { NEXT: name, STEADFAST_JOBS_URL: 'wrong' });
  assert.deepEqual(await names(queue), ['own flags', 'process', 'thread']);
});

test('sandboxes start under a flag of the debugger that takes no port', async (t) => {
  const { name, queue } = scene(t);
  await run(['--inspect-publish-uid=stderr,http', write('debugger.cjs', sandboxes(LINE))], { NEXT: name });
  assert.deepEqual(await names(queue), ['own flags', 'process', 'thread']);
});

test('a worker with a backend of its own leaves its sandboxes alone', (t) => {
  assert.equal(scene(t).worker(PROCESSOR, { autorun: false }).opts.workerForkOptions, undefined);
});

const register = (args, env) => run(['--import', 'steadfast-bullmq/register', ...args], env);

for (const [name, source, part, version] of [['bullmq', 'bullmq5', 'dist/cjs', '4.18.2'], ['bullmq', 'bullmq', 'dist/cjs', '7.0.0'], ['bull', 'bull', 'lib', '3.29.3']]) {
  test(`${name} ${version} stops the program before its first queue, unless Redis is allowed`, async () => {
    const copy = `node_modules/copy-${version}`;
    fs.cpSync(join(MODULES, source, part), join(folder, copy, part), { recursive: true });
    fs.symlinkSync(join(MODULES, source, 'node_modules'), join(folder, copy, 'node_modules'));
    write(`${copy}/package.json`, JSON.stringify({ name, version, main: name === 'bull' ? 'lib/queue.js' : 'dist/cjs/index.js' }));
    const load = `require('copy-${version}');`;
    await assert.rejects(register([write('unsupported.cjs', load)]), { code: 1, stderr: new RegExp(`${name} ${version} cannot use Steadfast`) });
    assert.equal((await register([write('allowed.cjs', `${load} process.env.STEADFAST_JOBS_ALLOW_REDIS = '1';`)])).stderr, '');
  });
}

test('a client that only the queues get reports no missing Redis', async (t) => {
  const { name, queue } = scene(t);
  const program = write(
    'own-client.mjs',
    `import Redis from 'ioredis';
    import { Queue } from 'bullmq5';
    const connection = new Redis({ ...${CONNECTION}, retryStrategy: () => 10, maxRetriesPerRequest: null });
    const queue = new Queue('${name}', { connection });
    await new Promise((resolve) => connection.once('reconnecting', resolve));
    await queue.add('added', {}, { backoff: { type: 'fixed', delay: 1, jitter: true } });
    console.log(await (await queue.client).ping());
    await queue.close();
    await connection.quit();`,
  );
  assert.deepEqual({ ...(await register([program])) }, { stdout: 'PONG\n', stderr: '' });
  assert.deepEqual(await names(queue), ['added']);
});

for (const library of ['bullmq', 'bullmq5', 'bullmq5early', 'bull']) {
  test(`a bundle with ${library} uses Steadfast`, async (t) => {
    const { name, queue } = scene(t);
    const isExternal = library === 'bull';
    const head = isExternal
      ? `import Queue from 'bull';`
      : `import * as bundled from '${library}'; import { Queue } from '${library}'; import { register } from 'steadfast-bullmq'; register({ bundled });`;
    const source = write('source.mjs', `${head} const queue = new Queue('${name}', { connection: ${CONNECTION}, redis: ${CONNECTION} }); queue.add('bundled', {}).then(() => queue.close());`);
    const outfile = join(folder, 'bundle.cjs');
    await require('esbuild').build({ entryPoints: [source], outfile, bundle: true, minify: true, platform: 'node', external: ['bull'] });
    await (isExternal ? register : run)([outfile]);
    assert.deepEqual((await queue.getJobs()).map((job) => job.name), ['bundled']);
  });
}

test('each file of the package can be named', () => {
  const { resolve } = require('node:module').createRequire(join(folder, 'program.cjs'));
  const files = { '': 'src/index.js', '/src': 'src/index.js', '/src/convert': 'src/convert.js', '/src/convert.js': 'src/convert.js', '/package': 'package.json' };
  for (const file of ['package.json', 'README.md', 'src/index.d.ts']) files[`/${file}`] = file;
  for (const [path, file] of Object.entries(files)) assert.equal(resolve(`steadfast-bullmq${path}`), fs.realpathSync(join(PACKAGE, file)));
});
