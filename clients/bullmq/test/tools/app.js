'use strict';
// An app that a real package manager installs from the registry, with a Redis that must stay empty.
const assert = require('node:assert/strict');
const { execFile, execFileSync } = require('node:child_process');
const fs = require('node:fs');
const { dirname, join } = require('node:path');
const { after } = require('node:test');
const { promisify } = require('node:util');
const Redis = require('ioredis');
const { eventually, scene, startRedis, url } = require('../support');

const ROOT = join(__dirname, '../../../..');
/** Apps are made here, so that they find Next.js, and further up the tools of the repository. */
const NEXTJS = join(ROOT, 'target/nextjs');
const { bull, bullmq, bullmq5, ioredis } = require(join(ROOT, 'package.json')).dependencies;
const VERSIONS = { 'BullMQ 5': bullmq5.replace('npm:bullmq@', ''), 'BullMQ 6': bullmq };
const BUN = join(ROOT, `node_modules/@oven/bun-${process.platform}-${process.arch.replace('arm64', 'aarch64')}/bin/bun`);
const tool = (path) => join(ROOT, 'node_modules', path);
const NODE = process.execPath;
const NPM_INSTALL = ['npm', 'install', '--no-audit', '--no-fund', '--ignore-scripts'];
const npx = (pinned, ...args) => ['npx', '--yes', '--package', pinned, '--', ...args];

const redis = startRedis();
after(async () => (await redis).stop());

async function assertNoJobInRedis() {
  const client = new Redis({ path: (await redis).path });
  assert.deepEqual(await client.keys('*:id').finally(() => client.disconnect()), []);
}

/** `start` runs `work` of the app for the queue in `QUEUE`. */
async function assertWorks(t, start) {
  const { name, queue, queueOf } = scene(t);
  await start({ QUEUE: name });
  const queues = [queue, queueOf(`${name}-bull`)];
  await eventually(async () => (await Promise.all(queues.map((it) => it.getCompletedCount()))).join() === '1,1', 'both jobs');
  await assertNoJobInRedis();
}

async function assertStops(start) {
  await assert.rejects(start({ QUEUE: 'unreached' }), ({ stdout, stderr }) => /npx steadfast-bullmq-alias/.test(stdout + stderr));
  await assertNoJobInRedis();
}

class App {
  constructor(parent, version, path) {
    this.folder = fs.mkdtempSync(join(parent, 'app-'));
    this.env = { ...process.env, STEADFAST_URL: url, NEXT_TELEMETRY_DISABLED: '1', DO_NOT_TRACK: '1', NODE_TEST_CONTEXT: undefined };
    const archive = execFileSync('npm', ['pack', '--silent', join(ROOT, 'clients/bullmq')], { cwd: this.folder, encoding: 'utf8' }).trim();
    this.write('package.json', JSON.stringify({ name: 'app', dependencies: { bull, bullmq: version, ioredis, 'steadfast-bullmq': `file:${archive}` } }));
    const work = `async function work(name) {
      const connection = { path: ${JSON.stringify(path)} };
      const [queue, ofBull] = [new Queue(name, { connection }), new Bull(name + '-bull', { redis: connection })];
      await Promise.all([queue.add('job', {}), ofBull.add({})]);
      const worker = new Worker(name, async () => 1, { connection });
      ofBull.process(async () => 1);
      await Promise.all([worker, ofBull].map((it) => new Promise((resolve) => it.on('completed', resolve))));
      await Promise.all([queue, ofBull, worker].map((it) => it.close()));
    }`;
    this.write('work.mjs', `import Bull from 'bull'; import { Queue, Worker } from 'bullmq'; export ${work}`);
    this.write('work.cjs', `const Bull = require('bull'), { Queue, Worker } = require('bullmq'); exports.work = ${work}`);
    this.write('main.mjs', `import { work } from './work.mjs'; work(process.env.QUEUE);`);
  }

  write(name, text) {
    fs.mkdirSync(dirname(join(this.folder, name)), { recursive: true });
    fs.writeFileSync(join(this.folder, name), text);
  }

  run([program, ...args], env) {
    return promisify(execFile)(program, args, { cwd: this.folder, env: { ...this.env, ...env } });
  }

  remove() {
    fs.rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

const newApp = async (parent, release) => new App(parent, VERSIONS[release], (await redis).path);

module.exports = { BUN, NEXTJS, NODE, NPM_INSTALL, assertStops, assertWorks, newApp, npx, tool };
