// The recipes of docs/guides/small-sdk-testing.md, and the ways to load the package.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { ROOT, Project } from './project.js';

const isBun = 'bun' in process.versions;
const tool = (path) => join(ROOT, 'node_modules', path);

/** Jest listens for unhandled rejections, and hides the real `process` from the package. */
const LATE_CATCH = `
  test('a branch may throw before it is awaited', async () => {
    const late = workflow('late', async (ctx) => {
      const branch = ctx.step('a', () => {}).then(() => { throw new Error('sold out'); });
      await ctx.sleep('1h');
      return branch.catch((error) => error.message);
    });
    const run = await (await server.serve({ workflows: [late] })).start(late);
    await server.skip('1h');
    expect(await run.result()).toBe('sold out');
  });
`;

describe('a project with the package', { concurrency: 2 }, () => {
  const project = new Project(mkdtempSync(join(tmpdir(), 'recipes-')), 'small-sdk-testing.md');
  project.write('package.json', '{}');
  after(() => rmSync(project.folder, { recursive: true }));

  async function assertPasses(file) {
    const output = await project.run(isBun ? ['test', '--timeout=120000', file] : [file]);
    assert.match(output, /pass 1|1 pass/);
  }

  it('tests with node:test', () => assertPasses('./approval.test.mjs'));

  // Jest and Vitest are test runners for Node.js.
  if (!isBun) {
    it('tests with Jest', async () => {
      project.edit('payment.test.js', 'test(', `${LATE_CATCH}test(`);
      const flags = ['--testTimeout=120000', '--cacheDirectory=cache'];
      const output = await project.run([tool('jest/bin/jest.js'), ...flags, 'payment']);
      assert.match(output, /Tests: +2 passed/);
      assert.doesNotMatch(output, /did not exit|console\.error/);
    });

    it('tests with Vitest', async () => {
      symlinkSync(tool('vitest'), join(project.folder, 'node_modules/vitest'));
      const args = [tool('vitest/vitest.mjs'), 'run', '--testTimeout=120000', 'approval.spec'];
      assert.match(await project.run(args), /Tests +1 passed/);
    });
  }

  it('replays its saved histories', async () => {
    const start = { workflowType: { name: 'approval' }, input: ['a laptop'] };
    const events = [{ eventId: '1', workflowExecutionStartedEventAttributes: start }];
    project.write('histories/request-7.json', JSON.stringify({ events }));
    await assertPasses('./replay.test.mjs');
  });

  it('replays a branch that throws before it is awaited', async () => {
    const script = `
      import { workflow } from 'steadfast-workflows';
      import { replay } from 'steadfast-workflows/testing';
      const late = workflow('late', (ctx) => {
        const branch = Promise.reject(new Error('sold out'));
        return ctx.signal('go').then(() => branch);
      });
      const start = { workflowType: { name: 'late' } };
      await replay([{ eventId: 1, workflowExecutionStartedEventAttributes: start }], late);
    `;
    project.write('late.mjs', script);
    assert.equal(await project.run(['late.mjs']), '');
  });

  it('gets one copy by import and require', async () => {
    const script = `
      const { replay } = require('steadfast-workflows/testing');
      import('steadfast-workflows/testing').then((it) => console.log(it.replay === replay));
    `;
    project.write('both.cjs', script);
    assert.equal(await project.run(['both.cjs']), 'true\n');
  });
});
