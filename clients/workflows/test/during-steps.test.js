// What reaches a run while its worker executes a step.

import assert from 'node:assert/strict';
import { gate, suiteIn, until } from './support.js';

/** No renewal of the lease comes within a test. */
const LONG_LEASE = { taskTimeout: '2m' };

suiteIn([1, 2], 'a signal during a step', (it) => {
  it("reaches its handler before that step's result", async (stage) => {
    const code = async (ctx) => {
      let isWithdrawn = false;
      ctx.on('withdraw', () => (isWithdrawn = true));
      await stage.step(ctx, 'prepare', () => stage.signal('withdraw'));
      return isWithdrawn ? 'withdrawn' : stage.step(ctx, 'charge');
    };
    assert.equal(await stage.run(code, LONG_LEASE), 'withdrawn');
  });

  it('also if the handler comes from a step that ends at the same moment', async (stage) => {
    let sent;
    const send = () => (sent ??= stage.signal('withdraw'));
    const code = async (ctx) => {
      let isWithdrawn = false;
      void ctx.step('first', send).then(() => ctx.on('withdraw', () => (isWithdrawn = true)));
      await ctx.step('second', send);
      return isWithdrawn;
    };
    assert.equal(await stage.run(code, LONG_LEASE), true);
  });

  it('is handled while the step still runs', async (stage) => {
    const end = gate();
    const code = (ctx) => {
      ctx.on('poke', () => ctx.step('answer', () => end.open('poked')));
      return stage.step(ctx, 'long', () => end);
    };
    const handle = await stage.start(code, LONG_LEASE);
    await until(async () => (await stage.states()).includes('long 1 running'));
    await handle.signal('poke');
    assert.equal(await handle.result({ signal: AbortSignal.timeout(40_000) }), 'poked');
  });

  it('costs no commit if none has come', async (stage) => {
    await stage.run(async (ctx) => {
      ctx.on('never', () => {});
      for (const name of 'abc') await ctx.step(name, () => {});
    }, LONG_LEASE);
    assert.equal((await stage.events('workflowTaskCompleted')).length, 3);
  });
});

suiteIn([1, 2], 'a query during a step', (it) => {
  it('is answered without a commit, and sees each acknowledged signal', async (stage) => {
    const code = (ctx) => {
      let count = 0;
      ctx.on('add', () => count++);
      ctx.query('count', () => count);
      return stage.step(ctx, 'long', () => gate());
    };
    const handle = await stage.start(code, LONG_LEASE);
    await until(async () => (await stage.states()).includes('long 1 running'));
    const { length } = await stage.history();
    assert.deepEqual(await Promise.all([1, 2, 3].map(() => handle.query('count'))), [0, 0, 0]);
    assert.equal((await stage.history()).length, length);
    for (const count of [1, 2, 3]) {
      await handle.signal('add');
      assert.equal(await handle.query('count'), count);
    }
    assert.deepEqual(stage.ran, ['long']);
  });
});
