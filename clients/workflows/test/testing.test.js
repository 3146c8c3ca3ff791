// The test server of steadfast-workflows/testing.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { binary, spawnGuarded, until } from '../../../tests/shared/node/index.js';
import { workflow } from '../dist/index.js';
import { startTestServer } from '../dist/testing.js';

/** A clock belongs to a whole server, so each test has its own. */
function withServer(name, test) {
  it(name, async () => {
    const server = await startTestServer();
    const start = async (run, options) => {
      const main = workflow('main', run);
      const worker = await server.serve({ workflows: [main], onError() {}, ...options });
      return worker.start(main, { id: 'run/1 ü', taskTimeout: '2m' });
    };
    await test(server, start).finally(server.stop);
  });
}

async function eventTypes(server, { workflowId }) {
  const { events } = await server.history(workflowId);
  return events.map((event) => event.eventType.replace('EVENT_TYPE_', ''));
}

async function assertCompleted(server, run) {
  const types = await eventTypes(server, run);
  assert.equal(types.at(-1), 'WORKFLOW_EXECUTION_COMPLETED');
  assert.ok(!types.includes('WORKFLOW_TASK_TIMED_OUT'));
}

describe('skipping time', { concurrency: 2 }, () => {
  withServer('no time is skipped before, after or beyond a skip', async (server, start) => {
    const run = await start((ctx) => ctx.signal('approve', { timeout: '14 days' }));
    const result = run.result();
    await server.skip(0);
    assert.equal((await eventTypes(server, run)).at(-1), 'TIMER_STARTED');
    await server.skip('13 days 23 hours');
    await run.signal('approve', 'Ada');
    assert.equal(await result, 'Ada');
  });

  withServer('chains of timers fire in order, however long steps take', async (server, start) => {
    const seen = [];
    const chain = async (ctx, hours) => {
      for (let hour = hours; hour <= 9; hour += hours) {
        await ctx.sleep(`${hours}h`);
        await ctx.step(`hour ${hour}`, async () => seen.push(await setTimeout(100, hour)));
      }
    };
    const run = await start((ctx) => Promise.all([chain(ctx, 3), chain(ctx, 4)]));
    await server.skip('6h');
    assert.deepEqual(seen, [3, 4, 6]);
    await Promise.all([server.skip('1h'), server.skip('2h')]);
    assert.deepEqual(seen, [3, 4, 6, 8, 9]);
    await assertCompleted(server, run);
  });

  withServer('the default retries of steps and activities pass', async (server, start) => {
    let attempts = 0;
    const fail = () => Promise.reject(new Error(`attempt ${++attempts}`));
    const both = async (ctx) => {
      await Promise.allSettled([ctx.step('fail', fail), ctx.activity('fail')]);
    };
    const run = await start(both, { activities: { fail } });
    await server.skip('10m');
    assert.equal(attempts, 20);
    await assertCompleted(server, run);
  });

  withServer('a run counts even if its start is not awaited', async (server) => {
    const nap = workflow('nap', (ctx) => ctx.sleep('52 weeks'));
    await server.serve({ workflows: [nap], namespace: 'production', tls: true });
    const result = server.connect().run(nap, { id: 'nap' });
    await server.skip('52 weeks');
    await assertCompleted(server, { workflowId: 'nap' });
    await result;
  });

  withServer(
    'a step that holds the clock is named, and later skips work',
    async (server, start) => {
      let release;
      const run = await start(async (ctx) => {
        await ctx.step('block', () => new Promise((resolve) => (release = resolve)));
        await ctx.sleep('1 day');
        await ctx.sleep('2 days');
      });
      await until(() => release);
      await assert.rejects(server.skip('2 days', { timeout: 50 }), /"run\/1 ü" runs a step/);
      release();
      await server.skip('1h');
      assert.ok(!(await eventTypes(server, run)).includes('TIMER_FIRED'));
      await server.skip('3 days');
      await assertCompleted(server, run);
    },
  );

  withServer('a stuck run is reported with its error', async (server, start) => {
    await start(async (ctx) => (await ctx.sleep('1h')).missing);
    await assert.rejects(server.skip('1 day'), /is stuck: .*missing/);
  });

  withServer('mistakes are named', async (server) => {
    await assert.rejects(server.skip('soon'), /the time to skip must be/);
    await assert.rejects(server.skip(-1), /negative/);
    await assert.rejects(server.history('absent'), /not found/);
    await server.connect({ taskQueue: 'empty' }).start('main');
    await assert.rejects(server.skip('1h', { timeout: 50 }), /a worker of the task queue "empty"/);
    const interrupted = assert.rejects(server.skip('1h'), /has stopped/);
    await server.stop();
    await interrupted;
    await assert.rejects(server.skip('1h'), /the test server has stopped/);
  });
});

describe('the program', () => {
  const script = `
    const { startTestServer } = await import('${new URL('../dist/testing.js', import.meta.url)}');
    console.log(await startTestServer().then((server) => server.url, (error) => error.message));
    process.stdin.resume();
  `;

  /** Starts a server from a process whose folder and PATH have only what `install` puts there. */
  async function launch(t, install) {
    const cwd = mkdtempSync(join(tmpdir(), 'test-server-'));
    t.after(() => rmSync(cwd, { recursive: true }));
    writeFileSync(join(cwd, 'start.mjs'), script);
    install(cwd);
    const child = spawnGuarded(process.execPath, ['start.mjs'], { cwd, env: { PATH: cwd } });
    t.after(() => child.kill('SIGKILL'));
    const [line] = await once(child.stdout, 'data');
    return { child, line: line.toString().trim() };
  }

  const answers = (url) => fetch(url, { method: 'HEAD' }).then(Boolean, () => false);

  it('is found on the PATH, and ends when the test is killed', async (t) => {
    const { child, line } = await launch(t, (cwd) => symlinkSync(binary(), join(cwd, 'steadfast')));
    assert.ok(await answers(line), line);
    child.kill('SIGKILL');
    await until(async () => !(await answers(line)), 'the end of the server');
  });

  it('is found in the npm package, and ends when the test forgets it', async (t) => {
    const code = `exports.binaryPath = () => ${JSON.stringify(binary())};`;
    const { child, line } = await launch(t, (cwd) => {
      const folder = join(cwd, 'node_modules/steadfast-server');
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, 'index.js'), code);
    });
    assert.ok(await answers(line), line);
    child.stdin.end();
    await until(async () => !(await answers(line)), 'the end of the server');
  });

  it('is missed in one line that says how to get it', async (t) => {
    const { line } = await launch(t, () => {});
    assert.match(line, /^the program "steadfast" was not found: .*PATH.*npm.*STEADFAST_BINARY$/);
  });

  it('is not replaced by another one if the option is wrong', async () => {
    await assert.rejects(startTestServer({ binary: './absent' }), /".\/absent" was not found/);
    await assert.rejects(startTestServer({ binary: tmpdir() }), /cannot be run/);
    await assert.rejects(startTestServer({ binary: 'false' }), /has ended at its start \(1\)/);
  });
});
