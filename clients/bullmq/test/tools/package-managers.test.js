'use strict';
const assert = require('node:assert/strict');
const { tmpdir } = require('node:os');
const { test } = require('node:test');
const { BUN, NODE, NPM_INSTALL, VERSIONS, assertWorks, newApp, npx } = require('./app');

const MANAGERS = {
  npm: { install: NPM_INSTALL, exec: ['npx'], node: [NODE] },
  pnpm: { install: npx('pnpm@10.34.11', 'pnpm', 'install', '--no-frozen-lockfile'), exec: npx('pnpm@10.34.11', 'pnpm', 'exec'), node: [NODE] },
  yarn: { install: npx('@yarnpkg/cli-dist@4.19.0', 'yarn', 'install', '--no-immutable', '--mode', 'skip-build'), exec: npx('@yarnpkg/cli-dist@4.19.0', 'yarn'), node: [NODE, '--require', './.pnp.cjs'] },
  bun: { install: [BUN, 'install', '--ignore-scripts'], exec: [BUN, 'run'], node: [BUN] },
};

for (const [manager, { install, exec, node }] of Object.entries(MANAGERS)) {
  test(`${manager} installs the alias, and takes it back`, async (t) => {
    const app = await newApp(tmpdir(), 'BullMQ 5');
    t.after(() => app.remove());
    // Yarn does not read npm's settings.
    const registry = (await app.run(['npm', 'config', 'get', 'registry'])).stdout.trim();
    Object.assign(app.env, { YARN_NPM_REGISTRY_SERVER: registry, YARN_UNSAFE_HTTP_WHITELIST: new URL(registry).hostname, YARN_ENABLE_TELEMETRY: '0' });
    const change = (...flags) => app.run([...exec, 'steadfast-bullmq-alias', ...flags]).then(() => app.run(install));
    await app.run(install).then(() => change());
    await assertWorks(t, (env) => app.run([...node, '--eval', `require('./work.cjs').work(process.env.QUEUE)`], env));
    await change('--undo');
    const { stdout } = await app.run([...node, '--print', `require('bullmq/package.json').version`]);
    assert.equal(stdout.trim(), VERSIONS['BullMQ 5']);
  });
}
