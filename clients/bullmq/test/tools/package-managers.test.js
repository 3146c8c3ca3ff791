'use strict';
const { tmpdir } = require('node:os');
const { test } = require('node:test');
const { BUN, NODE, assertWorks, newApp, npx } = require('./app');

const PNPM = npx('pnpm@10.34.11', 'pnpm');
const YARN = npx('@yarnpkg/cli-dist@4.19.0', 'yarn');
const MANAGERS = {
  npm: { cli: ['npm', '--no-audit'], install: ['install'], exec: 'exec', node: [NODE] },
  pnpm: { cli: PNPM, install: ['install', '--no-frozen-lockfile'], exec: 'exec', node: [NODE] },
  yarn: { cli: YARN, install: ['install', '--no-immutable'], exec: 'run', node: [NODE, '--require', './.pnp.cjs'] },
  bun: { cli: [BUN], install: ['install', '--ignore-scripts'], exec: 'run', node: [BUN] },
};

for (const [manager, { cli, install, exec, node }] of Object.entries(MANAGERS)) {
  test(`${manager} installs the alias`, async (t) => {
    const app = await newApp(tmpdir(), 'BullMQ 5');
    t.after(() => app.remove());
    // Yarn does not read npm's settings.
    const registry = (await app.run(['npm', 'config', 'get', 'registry'])).stdout.trim();
    Object.assign(app.env, { YARN_NPM_REGISTRY_SERVER: registry, YARN_UNSAFE_HTTP_WHITELIST: new URL(registry).hostname, YARN_ENABLE_TELEMETRY: '0', YARN_ENABLE_SCRIPTS: '0' });
    for (const args of [install, [exec, 'steadfast-bullmq-alias'], install]) await app.run([...cli, ...args]);
    await assertWorks(t, (env) => app.run([...node, '--eval', `require('./work.cjs').work(process.env.QUEUE)`], env));
  });
}
