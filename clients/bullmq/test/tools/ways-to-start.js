'use strict';
// With the alias, each tool puts the jobs on Steadfast. With the flag alone, it does so too, or stops with the remedy.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { after, before, describe, test } = require('node:test');
const { freePort, spawnGuarded } = require('../../../../tests/shared/node');
const { eventually } = require('../support');
const { BUN, NEXTJS, NODE, NPM_INSTALL, assertStops, assertWorks, newApp, npx, tool } = require('./app');

const FLAG = ['--import', 'steadfast-bullmq/register'];
const NEXT = join(NEXTJS, 'node_modules/next/dist/bin/next');

function esbuild(app, flags, format) {
  const banner = format === 'esm' ? { js: `import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);` } : {};
  const outfile = `bundle.${format === 'esm' ? 'mjs' : 'cjs'}`;
  require('esbuild').buildSync({ absWorkingDir: app.folder, entryPoints: ['main.mjs'], bundle: true, minify: true, platform: 'node', format, banner, outfile });
  return (env) => app.run([NODE, ...flags, outfile], env);
}

function jest(app, flags) {
  app.write('jest.test.js', `test('work', () => require('./work.cjs').work(process.env.QUEUE), 20000);`);
  return (env) => app.run([NODE, ...flags, tool('jest/bin/jest.js'), '--forceExit', 'jest.test.js'], env);
}

function vitest(app, flags, pool) {
  app.write('vitest.config.mjs', `export default { test: { include: ['*.spec.mjs'], testTimeout: 20000 } };`);
  app.write('work.spec.mjs', `import { test } from 'vitest'; import { work } from './work.mjs'; test('work', () => work(process.env.QUEUE));`);
  return (env) => app.run([NODE, ...flags, tool('vitest/vitest.mjs'), 'run', '--pool', pool], env);
}

/** Its daemon starts in another folder than the app. */
async function inPm2Cluster(t, app, env) {
  const home = fs.mkdtempSync(join(tmpdir(), 'pm2-'));
  const pm2 = (...args) => app.run(['sh', '-c', 'cd "$PM2_HOME" && exec "$@"', 'sh', ...npx('pm2@7.0.4', 'pm2', ...args)], { PM2_HOME: home, PM2_DISABLE_VERSION_CHECK: 'true', PM2_DISCRETE_MODE: 'true' });
  t.after(() => pm2('kill').finally(() => fs.rmSync(home, { recursive: true })));
  app.write('pm2.json', JSON.stringify({ apps: [{ script: 'main.mjs', cwd: app.folder, exec_mode: 'cluster', autorestart: false, env }] }));
  await pm2('start', join(app.folder, 'pm2.json'));
}

/** The build runs in a folder from which it finds no other package. Two routes have a bundle each. */
async function inStandalone(t, app, bundler, { QUEUE }) {
  // Turbopack cannot bundle Bull. So each library is once inside the bundle, and once outside.
  const serverExternalPackages = [bundler === '--turbopack' ? 'bull' : 'bullmq'];
  const config = { output: 'standalone', serverExternalPackages, outputFileTracingRoot: NEXTJS, experimental: { agentUpgrade: false } };
  app.write('next.config.mjs', `export default ${JSON.stringify(config)};`);
  for (const route of ['a', 'b']) app.write(`app/${route}/route.js`, `import { work } from '../../work.mjs'; export const POST = async (request) => Response.json((await work(await request.text())) ?? null);`);
  const { stdout, stderr } = await app.run([NODE, NEXT, 'build', bundler]);
  assert.doesNotMatch(stdout + stderr, /steadfast-bullmq/);
  const [deployed, port] = [fs.mkdtempSync(join(tmpdir(), 'standalone-')), await freePort()];
  fs.cpSync(join(app.folder, '.next/standalone'), deployed, { recursive: true, verbatimSymlinks: true });
  const server = spawnGuarded(NODE, [join(deployed, app.folder.slice(NEXTJS.length), 'server.js')], { env: { ...app.env, HOSTNAME: '127.0.0.1', PORT: port } });
  for (const stream of [server.stdout, server.stderr]) stream.pipe(process.stderr);
  t.after(() => (server.kill('SIGKILL'), once(server, 'exit').then(() => fs.rmSync(deployed, { recursive: true }))));
  const post = (route, body) => fetch(`http://127.0.0.1:${port}/${route}`, { method: 'POST', body, signal: AbortSignal.timeout(60_000) });
  assert.equal((await eventually(() => post('a', `${QUEUE}-first`).catch(() => false), 'the server')).status, 200);
  assert.equal((await post('b', QUEUE)).status, 200);
}

function testTools(release) {
  describe(`${release} and Bull`, () => {
    let app;
    before(async () => (app = await newApp(NEXTJS, release)).run(NPM_INSTALL));
    after(() => app.remove());

    test('the flag stops a bundle', () => assertStops(esbuild(app, FLAG, 'cjs')));
    test('the flag stops Jest', () => assertStops(jest(app, FLAG)));
    test('the flag stops Bun', () => assertStops((env) => app.run([BUN, ...FLAG, 'main.mjs'], env)));
    test('the flag stops Vitest with vmThreads', () => assertStops(vitest(app, FLAG, 'vmThreads')));
    for (const pool of ['forks', 'threads']) test(`the flag reaches Vitest with ${pool}`, (t) => assertWorks(t, vitest(app, FLAG, pool)));

    describe('with the alias', () => {
      before(() => app.run(['npx', 'steadfast-bullmq-alias']).then(() => app.run(NPM_INSTALL)));

      test('Node', (t) => assertWorks(t, (env) => app.run([NODE, 'main.mjs'], env)));
      test('Node with the flag', (t) => assertWorks(t, (env) => app.run([NODE, ...FLAG, 'main.mjs'], env)));
      test('Bun', (t) => assertWorks(t, (env) => app.run([BUN, 'main.mjs'], env)));
      test('Jest', (t) => assertWorks(t, jest(app, [])));
      test('PM2 in cluster mode', (t) => assertWorks(t, (env) => inPm2Cluster(t, app, env)));
      for (const format of ['cjs', 'esm']) test(`esbuild as ${format}`, (t) => assertWorks(t, esbuild(app, [], format)));
      for (const pool of ['forks', 'vmThreads']) test(`Vitest with ${pool}`, (t) => assertWorks(t, vitest(app, [], pool)));
      for (const bundler of ['--turbopack', '--webpack']) test(`Next.js as standalone, ${bundler}`, (t) => assertWorks(t, (env) => inStandalone(t, app, bundler, env)));

      test('TypeScript has the types of the libraries', async () => {
        app.write('typed.ts', `import Bull from 'bull'; import { Queue, type Job } from 'bullmq'; import 'steadfast-bullmq';
          export const jobs: [Promise<Job<number>>, Promise<Bull.Job<number>>] = [new Queue<number>('q').add('job', 1, { group: { id: 'g' } }), new Bull<number>('q').add(1)];
          // @ts-expect-error
          new Queue<number>('q').add('job', 'text');`);
        await app.run([NODE, tool('typescript/bin/tsc'), '--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext', '--types', 'node', 'typed.ts']);
      });
    });
  });
}

module.exports = { testTools };
