// The files of docs/guides/small-sdk-nextjs.md, in Next.js. `tests/prepare nextjs` installs that.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { freePort, until } from '../../../../tests/shared/node/index.js';
import { startTestServer } from '../../dist/testing.js';
import { ROOT, Project } from '../project.js';
import { vacantAddress } from '../server.js';

const INSTALLED = join(ROOT, 'target/nextjs');
const NEXT = join(INSTALLED, 'node_modules/next/dist/bin/next');
const COMPILE_TIMEOUT = 240_000;
const variables = (address) => ({ NEXT_TELEMETRY_DISABLED: '1', STEADFAST_ADDRESS: address });

async function withProject(use) {
  const project = new Project(mkdtempSync(join(INSTALLED, 'app-')), 'small-sdk-nextjs.md');
  // Otherwise Next.js would take the whole clone for the project, and ask npm for upgrades.
  const config = { turbopack: { root: INSTALLED }, experimental: { agentUpgrade: false } };
  project.write('next.config.mjs', `export default ${JSON.stringify(config)};`);
  project.write('package.json', '{}');
  await use(project).finally(() => rmSync(project.folder, { recursive: true, maxRetries: 5 }));
}

async function withApp(project, command, use) {
  const server = await startTestServer();
  const port = await freePort();
  const args = [NEXT, command, '--hostname', '127.0.0.1', '--port', port];
  const next = project.launch(args, variables(server.address));
  const pay = async (card) => {
    const request = { method: 'POST', body: JSON.stringify({ card }) };
    const response = await fetch(`http://127.0.0.1:${port}/pay`, request);
    assert.notEqual(response.status, 500, next.output);
    return response.json();
  };
  const client = server.connect({ taskQueue: 'payments', onError() {} });
  const payFromOutside = async () => {
    const run = await client.start('pay', { args: ['visa'] });
    return run.result({ signal: AbortSignal.timeout(COMPILE_TIMEOUT) });
  };
  try {
    assert.equal(await payFromOutside(), 'Paid with visa', 'a worker runs before any request');
    await use({ pay, payFromOutside });
    assert.doesNotMatch(next.output, /steadfast-workflows|MaxListeners/);
  } catch (error) {
    console.error(next.output);
    throw error;
  } finally {
    next.child.kill();
    await next.exited;
    await server.stop();
  }
}

async function assertAnswers({ pay }) {
  assert.deepEqual(await pay('visa'), { receipt: 'Paid with visa' });
  assert.deepEqual(await pay('expired'), { declined: true });
}

async function assertReloads(project, app, before, after) {
  project.edit('lib/workflows.js', before, after);
  const receipt = `${after} with visa`;
  await until(async () => (await app.pay('visa')).receipt === receipt, 'a reload', COMPILE_TIMEOUT);
  // Each worker that still polls would get some of these.
  const receipts = await Promise.all(Array.from({ length: 32 }, app.payFromOutside));
  assert.deepEqual(new Set(receipts), new Set([receipt]));
}

test('in development, an edit takes effect and no old worker survives', () =>
  withProject((project) =>
    withApp(project, 'dev', async (app) => {
      await assertAnswers(app);
      await assertReloads(project, app, 'Paid', 'Settled');
      await assertReloads(project, app, 'Settled', 'Charged');
    }),
  ));

test('a production build needs no server, and keeps the classes and names of errors', () =>
  withProject(async (project) => {
    await project.run([NEXT, 'build'], variables(await vacantAddress()));
    await withApp(project, 'start', assertAnswers);
  }));
