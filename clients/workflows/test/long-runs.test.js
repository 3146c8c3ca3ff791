import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { startServer } from '../../../tests/shared/node/index.js';
import { LruCache } from '../dist/worker/lru-cache.js';
import { gate, suite, until } from './support.js';

const range = (count) => Array.from({ length: count }, (_, index) => index);
const taskTimeout = '1m';

/** Makes this many steps, and then adds up signals until one is 0. It counts its executions. */
function adder(steps, add = (value) => value) {
  const code = async (ctx) => {
    code.executions++;
    let sum = 0;
    ctx.query('sum', () => sum);
    await Promise.all(range(steps).map((index) => ctx.step(`fill ${index}`, () => {})));
    await ctx.step('filled', () => {});
    for (let round = 0; ; round++) {
      const value = await ctx.signal('add');
      if (value === 0) return sum;
      sum += await ctx.step(`add ${round}`, () => add(value));
    }
  };
  return Object.assign(code, { executions: 0 });
}

async function add(stage, value) {
  await stage.idle();
  await stage.client.handle(stage.id).signal('add', value);
  await stage.idle();
}

suite('the cache', (it) => {
  it('a long run wakes and answers without a replay, also with one permit', async (stage) => {
    const code = adder(100);
    const handle = await stage.start(code, { taskTimeout }, { concurrency: 1 });
    await add(stage, 3);
    assert.equal(await handle.query('sum'), 3);
    await add(stage, 4);
    await add(stage, 0);
    assert.deepEqual([await handle.result(), code.executions], [7, 1]);
  });

  it('a short run waits for no particular worker', async (stage) => {
    await stage.start(adder(3), { taskTimeout });
    await add(stage, 0);
    const { taskQueue } = (await stage.events('workflowTaskScheduled')).at(-1);
    assert.equal(taskQueue.name, stage.id);
  });

  it('a run that another worker has moved on is replayed', async (stage) => {
    const proxy = await stage.proxy();
    await stage.start(adder(100), { taskTimeout: '5s' }, { address: proxy.address });
    await add(stage, 1);
    proxy.isDown = true;
    proxy.cut();
    const other = await stage.serve(adder(100));
    await add(stage, 2);
    const commits = await stage.events('workflowTaskCompleted');
    assert.ok(commits.every(({ identity }) => !identity.includes('hands back')));
    await other.stop();
    proxy.isDown = false;
    await add(stage, 4);
    assert.equal(await stage.client.handle(stage.id).query('sum'), 7);
  });

  it('cached runs obey `concurrency`', async (stage) => {
    const end = gate();
    let running = 0;
    let most = 0;
    const code = adder(100, async (value) => {
      most = Math.max(most, ++running);
      await end;
      running--;
      return value;
    });
    const last = await stage.start(code, { taskTimeout }, { concurrency: 1 });
    await stage.idle();
    const first = await stage.worker.start('main', { taskTimeout });
    await first.signal('add', 1);
    await until(() => running === 1);
    await last.signal('add', 2);
    await until(async () => (await stage.http('')).pendingWorkflowTask.startedTime);
    end.open();
    await Promise.all([first.signal('add', 0), last.signal('add', 0)]);
    assert.deepEqual([await first.result(), await last.result(), most], [1, 2, 1]);
  });

  it('it drops the least recently used entries, by count and by bytes', () => {
    const cache = new LruCache(2, 10);
    const kept = () => [...'abcde'].filter((key) => cache.get(key));
    cache.set('a', true, 1);
    cache.set('b', true, 1);
    cache.get('a');
    cache.set('c', true, 1);
    assert.deepEqual(kept(), ['a', 'c']);
    assert.deepEqual([cache.set('d', true, 10), cache.set('e', true, 11)], [true, false]);
    assert.deepEqual(kept(), ['d']);
  });
});

suite('a wide fan-out', (it) => {
  it('staggered outcomes share commits, and few steps are shown as running', async (stage) => {
    const gates = range(200).map(gate);
    const code = (ctx) => Promise.all(gates.map((end, index) => ctx.step(`${index}`, () => end)));
    const handle = await stage.start(code, { taskTimeout });
    await stage.event('markerRecorded');
    assert.equal((await stage.markers()).length, 10);
    for (const [index, end] of gates.entries()) end.open(await setTimeout(2, index));
    assert.deepEqual(await handle.result(), range(200));
    const commits = (await stage.events('workflowTaskCompleted')).length;
    assert.ok(commits < 50, `${commits} commits`);
  });
});

/** Repeats the call until the run is cancelled. */
const endless = (stage, call) => async (ctx) => {
  try {
    for (let index = 0; ; index++) await call(ctx, `item ${index}`);
  } finally {
    await ctx.shield(() => stage.step(ctx, 'clean up'));
  }
};

/** Starts a server on the database in this folder. */
async function startWithLimit(stage, folder, events) {
  const server = await startServer([
    ...['--headless', '--log-level', 'error', '--db-filename', join(folder, 'data.db')],
    ...['--dynamic-config-value', `limit.historyCount.error=${events}`],
  ]);
  stage.defer(() => server.kill());
  return server;
}

suite(
  'the limits of a history',
  (it) => {
    const noise = (bytes) => () => randomBytes(bytes);
    const fillers = {
      steps: ['historyCount', (stage) => (ctx, name) => stage.step(ctx, name)],
      sleeps: ['historyCount', () => (ctx) => ctx.sleep(1)],
      results: ['historySize', (stage) => (ctx, name) => stage.step(ctx, name, noise(60_000))],
    };
    for (const [title, [setting, call]] of Object.entries(fillers)) {
      it(`a run full of ${title} is stuck, and cleans up when it is cancelled`, async (stage) => {
        const handle = await stage.start(endless(stage, call(stage)), { taskTimeout });
        const message = new RegExp(`continueAsNew.*children.*limit.${setting}.error`);
        await assert.rejects(handle.result(), { name: 'WorkflowStuckError', message });
        assert.match(stage.errors[0].message, /has used 80 % of the room/);
        await handle.cancel();
        await stage.event('workflowExecutionCanceled');
        const completed = (await stage.outcomes()).filter((state) => state.endsWith('completed'));
        assert.deepEqual(
          completed,
          stage.ran.map((name) => `${name} 1 completed`),
        );
        assert.equal(stage.ran.at(-1), 'clean up');
      });
    }

    it('a result that does not fit leaves the run stuck, and its step runs once', async (stage) => {
      const code = async (ctx) => {
        await stage.step(ctx, 'huge', noise(1_100_000));
        await ctx.sleep(1);
      };
      await stage.serve(code);
      await assert.rejects(stage.run(code, { taskTimeout }), { name: 'WorkflowStuckError' });
      await until(async () => (await stage.http('')).pendingWorkflowTask.attempt > 4);
      assert.deepEqual(stage.ran, ['huge']);
    });

    it('a run whose repeated values exceed the limit keeps its task when cancelled', async (stage) => {
      const text = randomBytes(150_000).toString('hex');
      const code = async (ctx) => {
        for (const index of range(6)) await ctx.activity('read', [text, index]);
        await stage.step(ctx, 'cancel', () => stage.client.handle(stage.id).cancel());
        await stage.step(ctx, 'later');
      };
      await assert.rejects(stage.run(code, {}, { activities: { read() {} } }), {
        status: 'cancelled',
      });
      assert.deepEqual(stage.errors, []);
      assert.deepEqual(stage.ran, ['cancel']);
    });

    it('a run goes on when the limit is raised', async (stage) => {
      const folder = mkdtempSync(join(tmpdir(), 'steadfast-limit-'));
      stage.defer(() => rmSync(folder, { recursive: true }));
      const code = async (ctx) => {
        for (const index of range(30)) await stage.step(ctx, `${index}`);
      };
      const { address } = (stage.server = await startWithLimit(stage, folder, 100));
      await assert.rejects(stage.run(code, {}, { address }), { name: 'WorkflowStuckError' });
      await stage.worker.stop();
      await stage.server.stop();
      stage.server = await startWithLimit(stage, folder, 1000);
      await stage.serve(code, { address: stage.server.address });
      await stage.event('workflowExecutionCompleted');
      assert.deepEqual(stage.ran, range(30).map(String));
    });
  },
  { 'limit.historyCount.error': 300, 'limit.historySize.error': 1_000_000 },
);
