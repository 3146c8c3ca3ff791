import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MissedWindow, freePort, startServer } from '../../../tests/shared/node/index.js';
import { Stage } from './stage.js';
import { gate, suite, until } from './support.js';

const ADMIN_KEY = `steadfast_${'outagesTest0123456789'.repeat(2)}`;
/** How long a worker waits for a run's holder to reconnect, before it hands the run back. */
const RECONNECT_MS = 1500;

/** A stage on a server of its own. */
async function ownStage(outer, ...flags) {
  const server = await startServer(['--headless', '--log-level', 'error', ...flags]);
  outer.defer(() => server.kill());
  const stage = new Stage(server);
  outer.defer(() => stage.end());
  return stage;
}

async function restartableStage(outer) {
  const folder = mkdtempSync(join(tmpdir(), 'outages-'));
  outer.defer(() => rmSync(folder, { recursive: true }));
  const ports = ['--port', await freePort(), '--http-port', await freePort()];
  return ownStage(outer, '-f', join(folder, 'db'), ...ports);
}

const untilRunning = (stage) =>
  until(async () => (await stage.states()).includes('long 1 running'));

suite('a step runs once', (it) => {
  it('if the server restarts while its worker stops', async (outer) => {
    const stage = await restartableStage(outer);
    const end = gate();
    const code = (ctx) => stage.step(ctx, 'long', () => end);
    await stage.start(code, { taskTimeout: '1m' });
    await untilRunning(stage);
    const stopped = stage.worker.stop({ grace: '2m' });
    await stage.server.restart();
    end.open('done');
    await stopped;
    await stage.serve(code);
    const result = await stage.client.handle(stage.id).result();
    assert.deepEqual([result, stage.ran], ['done', ['long']]);
  });

  it('if the server is stopped and started before the first commit of its run', async (outer) => {
    const [stage, end] = [await restartableStage(outer), gate()];
    const code = (ctx, name) => stage.step(ctx, name, () => end);
    for (let workers = 0; workers < 3; workers++) await stage.serve(code);
    const names = [...'abcdefghijkl'];
    const handles = await Promise.all(
      names.map((it) => stage.client.start('main', { args: [it] })),
    );
    await until(() => stage.ran.length === names.length);
    await stage.server.stop();
    await stage.server.restart();
    end.open();
    await Promise.all(handles.map((handle) => handle.result()));
    assert.deepEqual(stage.ran.toSorted(), names);
  });

  it('if the server is stopped again while another worker hands its run back', async (outer) => {
    const [stage, end] = [await restartableStage(outer), gate()];
    const code = (ctx) => stage.step(ctx, 'long', () => end);
    const proxy = await stage.proxy();
    await stage.start(code, { taskTimeout: '1m' }, { address: proxy.address });
    await untilRunning(stage);
    for (let others = 0; others < 2; others++) await stage.serve(code);
    proxy.isDown = true;
    await stage.server.stop();
    await stage.server.start();
    const taken = await until(async () => (await stage.http('')).pendingWorkflowTask?.startedTime);
    await stage.server.stop();
    const held = Date.now() - Date.parse(taken);
    if (held >= RECONNECT_MS) throw new MissedWindow(`the server stopped after ${held} ms`);
    await stage.server.start();
    proxy.isDown = false;
    end.open('done');
    const result = await stage.client.handle(stage.id).result();
    assert.deepEqual([result, stage.ran], ['done', ['long']]);
  });

  it('if the answer to a commit is lost', async (stage) => {
    const [proxy, end] = [await stage.proxy(), gate()];
    const body = () => {
      proxy.holdAnswers();
      return end;
    };
    const code = (ctx) => stage.step(ctx, 'long', body);
    const taskTimeout = 6000 * stage.scale;
    await stage.within(taskTimeout, async () => {
      await stage.start(code, { taskTimeout }, { address: proxy.address, concurrency: 1 });
      await untilRunning(stage);
      await stage.serve(code);
      proxy.cut();
      await until(() => proxy.connections > 1);
    });
    await stage.event('workflowTaskTimedOut');
    end.open('done');
    const result = await stage.client.handle(stage.id).result();
    assert.deepEqual([result, stage.ran], ['done', ['long']]);
  });

  it('if its worker has no valid key for a while', async (outer) => {
    const stage = await ownStage(outer, '--auth', '--admin-key', ADMIN_KEY);
    let key = ADMIN_KEY;
    const body = ({ stream }) => {
      key = `${ADMIN_KEY}revoked`;
      stream('answer').write('hello');
      return 'done';
    };
    const onError = ({ code }) => code === 'PERMISSION_DENIED' && (key = ADMIN_KEY);
    const code = (ctx) => stage.step(ctx, 'write', body);
    const result = await stage.run(code, { taskTimeout: '1m' }, { apiKey: () => key, onError });
    assert.deepEqual([result, stage.ran], ['done', ['write']]);
  });
});

suite('a worker that hands a run back', (it) => {
  it('answers a query meanwhile, and then stops without using its grace', async (outer) => {
    const [stage, end] = [await restartableStage(outer), gate()];
    const code = (ctx) => {
      ctx.query('state', () => 'waiting');
      return stage.step(ctx, 'long', () => end);
    };
    const proxy = await stage.proxy();
    const handle = stage.client.handle(stage.id);
    await stage.start(code, { taskTimeout: '1m' }, { address: proxy.address });
    await untilRunning(stage);
    const other = await stage.serve(code);
    proxy.isDown = true;
    await stage.server.stop();
    await stage.server.start();
    const taken = await until(async () => (await stage.http('')).pendingWorkflowTask?.startedTime);
    const held = Date.now() - Date.parse(taken);
    if (held >= RECONNECT_MS / 2) throw new MissedWindow(`the query comes after ${held} ms`);
    const answer = handle.query('state');
    proxy.isDown = false;
    assert.equal(await answer, 'waiting');
    end.open('done');
    await handle.result();
    // The grace is longer than the timeout of the test.
    await other.stop({ grace: '5m' });
  });
});
