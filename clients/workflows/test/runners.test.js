// What depends on Node.js itself: its test runners, and its garbage collector.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { suite } from './support.js';

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));
const JEST = { testRegex: 'runner.cjs', transform: {}, testTimeout: 100_000, watchman: false };
const VITEST = {
  include: ['runner.cjs'],
  globals: true,
  testTimeout: 100_000,
  watch: false,
  cache: false,
  config: false,
};
const RUNNERS = {
  'node:test': ['--unhandled-rejections=strict', 'runner.cjs'],
  Jest: [pathOf('../../../node_modules/jest/bin/jest.js'), '--config', JSON.stringify(JEST)],
  Vitest: [
    '--eval',
    `import('vitest/node').then((it) => it.startVitest('test', [], ${JSON.stringify(VITEST)}))`,
  ],
};

async function node(stage, args) {
  const env = { PATH: process.env.PATH, NO_COLOR: '1', STEADFAST_ADDRESS: stage.server.address };
  const ended = promisify(execFile)('node', args, { cwd: pathOf('programs'), env });
  stage.defer(() => ended.child.kill('SIGKILL'));
  const { stdout, stderr } = await ended;
  return stdout + stderr;
}

if (!process.versions.bun) {
  suite('on Node.js', (it) => {
    for (const [name, args] of Object.entries(RUNNERS)) {
      it(`${name} does not see the errors that a run leaves uncaught`, async (stage) => {
        assert.match(await node(stage, args), /1 passed|pass 1/);
      });
    }

    it('a finished step keeps no closure alive', async (stage) => {
      assert.equal(await node(stage, ['--expose-gc', 'closures.js', stage.id]), '0 of 20\n');
    });
  });
}
