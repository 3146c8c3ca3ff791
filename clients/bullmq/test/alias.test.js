'use strict';
// The command steadfast-bullmq-alias and its packages. The suite `ways-to-start` tries real package managers and tools.
const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const fs = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { test } = require('node:test');
const { filesOf } = require('../src/alias-packages');
const { scene, url } = require('./support');

const MODULES = join(__dirname, '../../../node_modules');

/** A folder in which these packages of the repository are installed, by their names there. */
function appWith(t, manifest, installed) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'alias-'));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  fs.mkdirSync(join(folder, 'node_modules'));
  fs.symlinkSync(join(__dirname, '..'), join(folder, 'node_modules/steadfast-bullmq'));
  for (const [name, source] of Object.entries(installed)) fs.symlinkSync(join(MODULES, source), join(folder, 'node_modules', name));
  if (manifest) fs.writeFileSync(join(folder, 'package.json'), manifest);
  const node = (...args) => spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8', env: { ...process.env, STEADFAST_JOBS_URL: url } });
  return { folder, node, command: (...args) => node(require.resolve('../src/alias-command'), ...args), manifest: () => fs.readFileSync(join(folder, 'package.json'), 'utf8') };
}

test('the command keeps the version and the layout of the manifest, and can run again', (t) => {
  const saved = (dependencies) => `${JSON.stringify({ dependencies }, null, '\t')}\n`.replaceAll('\n', '\r\n');
  const app = appWith(t, `\uFEFF${saved({ bull: '^4.0.0', 'steadfast-bullmq': '*' })}`, { bull: 'bull', 'bull-original': 'bull' });
  const archive = join(app.folder, 'steadfast-alias-bull-4.16.5.tgz');
  const aliased = saved({ bull: 'file:steadfast-alias-bull-4.16.5.tgz', 'steadfast-bullmq': '*', 'bull-original': 'npm:bull@4.16.5' });
  assert.deepEqual([app.command().status, app.manifest()], [0, aliased]);
  const first = fs.readFileSync(archive);
  assert.deepEqual([app.command().status, app.manifest(), fs.readFileSync(archive)], [0, aliased, first]);
});

test('each section gets the alias, a fork stays, and an upgrade gets a new archive', (t) => {
  const upgraded = { bullmq: 'file:steadfast-alias-bullmq-5.1.12.tgz', 'bullmq-original': 'npm:bullmq@5.81.6' };
  const manifest = { dependencies: { bull: 'file:fork.tgz', 'steadfast-bullmq': '*', ...upgraded }, devDependencies: { bull: '^4' } };
  const app = appWith(t, JSON.stringify(manifest), { bull: 'bull', 'bullmq-original': 'bullmq5' });
  fs.writeFileSync(join(app.folder, 'steadfast-alias-bullmq-5.1.12.tgz'), '');
  assert.equal(app.command().status, 0);
  const { dependencies, devDependencies } = JSON.parse(app.manifest());
  const archives = ['steadfast-alias-bull-4.16.5.tgz', 'steadfast-alias-bullmq-5.81.6.tgz'];
  assert.deepEqual([devDependencies.bull, dependencies.bullmq, dependencies['bull-original']], [...archives.map((it) => `file:${it}`), 'file:fork.tgz']);
  assert.deepEqual(fs.readdirSync(app.folder).filter((name) => name.endsWith('.tgz')).sort(), archives);
});

test('the command says what is missing, and changes nothing', (t) => {
  const mistakes = [
    [undefined, {}, /has no package.json/],
    [{ 'steadfast-bullmq': '*' }, {}, /lists neither bullmq nor bull/],
    [{ bullmq: '*', 'steadfast-bullmq': '*' }, {}, /bullmq is not installed/],
    [{ bullmq: '*' }, { bullmq: 'bullmq' }, /must include steadfast-bullmq/],
    [{ bull: '*', 'steadfast-bullmq': '*' }, { bull: 'ws' }, /ws .* cannot use Steadfast/],
  ];
  for (const [dependencies, installed, message] of mistakes) {
    const app = appWith(t, dependencies && JSON.stringify({ dependencies }), installed);
    const { status, stderr } = app.command();
    assert.match(stderr, message);
    assert.deepEqual([status, fs.readdirSync(app.folder).some((name) => name.endsWith('.tgz'))], [1, false]);
  }
});

for (const [library, source] of [['bullmq', 'bullmq'], ['bullmq', 'bullmq5'], ['bullmq', 'bullmq5early'], ['bull', 'bull']]) {
  test(`the alias of ${source} uses Steadfast in Node, in a bundle, and beside the flag`, async (t) => {
    const { name, queue } = scene(t);
    const { folder, node } = appWith(t, '{}', { [`${library}-original`]: source });
    fs.mkdirSync(join(folder, 'node_modules', library));
    for (const [file, text] of Object.entries(filesOf(library, '5.0.0'))) fs.writeFileSync(join(folder, 'node_modules', library, file), text);
    const head = library === 'bull' ? `import Queue, { Job } from 'bull';` : `import { Job, Queue } from 'bullmq';`;
    fs.writeFileSync(join(folder, 'main.mjs'), `${head} const queue = new Queue('${name}', { connection: {} }); queue.add('job', {}).then((job) => queue.close().then(() => console.log(job instanceof Job)));`);
    await require('esbuild').build({ absWorkingDir: folder, entryPoints: ['main.mjs'], outfile: 'bundle.cjs', bundle: true, platform: 'node' });
    for (const args of [['main.mjs'], ['bundle.cjs'], ['--import', 'steadfast-bullmq/register', 'main.mjs']]) {
      const { stdout, stderr } = node(...args);
      assert.deepEqual({ stdout, stderr }, { stdout: 'true\n', stderr: '' });
    }
    assert.equal(await queue.count(), 3);
  });
}
