import assert from 'node:assert/strict';
import { ChildError, workflow } from '../dist/index.js';
import { raise, suite, until } from './support.js';

function startFamily(stage, main, child, options) {
  const workflows = [workflow('main', main), workflow('child', child)];
  return stage.start(undefined, {}, { workflows, ...options });
}

suite('children', (it) => {
  it('they return results and errors, and need no permit while their parent waits', async (stage) => {
    const describe = (error) => [error instanceof ChildError, error.status, error.cause.message];
    const main = (ctx) =>
      Promise.all([1, 0, 4].map((it) => ctx.child('child', { args: [it] }).catch(describe)));
    const child = async (ctx, count) =>
      count ? ctx.step('divide', () => 8 / count) : raise(new Error('zero'));
    const handle = await startFamily(stage, main, child, { concurrency: 1 });
    assert.deepEqual(await handle.result(), [8, [true, 'failed', 'zero'], 2]);
  });

  it('an id that is in use is an error', async (stage) => {
    const code = (ctx) => ctx.child('main', { id: stage.id }).catch((error) => error.name);
    assert.equal(await stage.run(code), 'AlreadyStartedError');
  });

  it('a cancellation reaches a child that has continued as new, which cleans up first', async (stage) => {
    const main = (ctx) => ctx.child('child').finally(() => stage.step(ctx, 'undo parent'));
    const child = async (ctx, isSecond) => {
      if (!isSecond) return ctx.continueAsNew(true);
      try {
        await stage.step(ctx, 'work');
        await ctx.sleep('1h');
      } finally {
        await stage.step(ctx, 'undo child');
      }
    };
    const handle = await startFamily(stage, main, child);
    await stage.begun('work');
    await handle.cancel();
    await assert.rejects(handle.result(), { status: 'cancelled' });
    assert.deepEqual(stage.ran, ['work', 'undo child', 'undo parent']);
  });

  it('a detached child outlives its parent', async (stage) => {
    const handle = await startFamily(
      stage,
      (ctx) => ctx.startChild('child'),
      (ctx) => ctx.signal('go'),
    );
    const child = stage.client.handle((await handle.result()).workflowId);
    await child.signal('go', 'alive');
    assert.equal(await child.result(), 'alive');
  });
});

suite('wide fan-outs', (it) => {
  it('activities beyond the limit of pending ones wait for their turn', async (stage) => {
    const code = (ctx) => {
      const hanging = Array.from({ length: 1999 }, () =>
        ctx.activity('one', [], { taskQueue: 'nobody' }),
      );
      return Promise.race([...hanging, Promise.all([1, 2, 3].map(() => ctx.activity('one')))]);
    };
    assert.deepEqual(
      await stage.run(code, { taskTimeout: '2m' }, { activities: { one: () => 1 } }),
      [1, 1, 1],
    );
    assert.deepEqual(await stage.events('workflowTaskFailed'), []);
  });

  it('retries that are due together share a timer', async (stage) => {
    const flaky = ({ attempt }) => (attempt < 3 ? raise(new Error('again')) : attempt);
    const code = (ctx) =>
      Promise.all(
        [...'abcde'].map((name) => ctx.step(name, flaky, { retry: { initialDelay: 1 } })),
      );
    assert.deepEqual(await stage.run(code), [3, 3, 3, 3, 3]);
    assert.deepEqual(
      (await stage.events('timerStarted')).map(({ timerId }) => timerId),
      ['1-retry-1-a', '1-retry-2-a'],
    );
  });
});

suite(
  'continue-as-new',
  (it) => {
    it('each signal reaches exactly one run, in order, and no finally runs', async (stage) => {
      const handle = await stage.client.start('main', { id: stage.id });
      for (const item of [1, 2, 3]) await handle.signal('item', item);
      await stage.serve(async (ctx, taken = []) => {
        if (taken.length === 8) return taken;
        try {
          return await ctx.continueAsNew([...taken, await ctx.signal('item')]);
        } finally {
          await stage.step(ctx, 'finally');
        }
      });
      for (const item of [4, 5, 6, 7, 8]) await handle.signal('item', item);
      assert.deepEqual([await handle.result(), stage.ran], [[1, 2, 3, 4, 5, 6, 7, 8], []]);
    });

    it('a signal after the call goes to the handler of the next run', async (stage) => {
      const code = async (ctx, total) => {
        const isFirst = total === undefined;
        ctx.on('add', (count) => (total += count));
        if (!isFirst) return ctx.until(() => total > 0).then(() => total);
        void ctx.step('last', () => stage.client.handle(stage.id).signal('add', 5));
        return ctx.continueAsNew(0);
      };
      assert.equal(await stage.run(code), 5);
    });

    it('a cancellation is not lost with the old run', async (stage) => {
      const code = async (ctx) => {
        await stage.step(ctx, 'last', () => stage.client.handle(stage.id).cancel());
        return ctx.shield(() => ctx.continueAsNew());
      };
      await assert.rejects(stage.run(code), { status: 'cancelled' });
      assert.deepEqual(stage.ran, ['last']);
    });

    it('the code learns when the server suggests it', async (stage) => {
      const code = async (ctx, steps) => {
        if (steps) return steps;
        let count = 0;
        while (!ctx.shouldContinueAsNew) await stage.step(ctx, `step ${count++}`);
        await ctx.sleep(1);
        return ctx.continueAsNew(count);
      };
      assert.equal(await stage.run(code), stage.ran.length);
      assert.ok(stage.ran.length > 3 && stage.ran.length < 12);
    });

    it('a condition sees the suggestion without a further event', async (stage) => {
      const handle = await stage.client.start('main');
      for (let count = 0; count < 30; count++) await handle.signal('add');
      await stage.serve(async (ctx, total = 0) => {
        if (total > 0) return total;
        ctx.on('add', () => total++);
        await ctx.until(() => ctx.shouldContinueAsNew);
        return ctx.continueAsNew(total);
      });
      assert.equal(await handle.result(), 30);
    });
  },
  { 'limit.historyCount.suggestContinueAsNew': 30 },
);

suite('patches', (it) => {
  it('a run keeps the branch that it has taken, also when the patch is removed', async (stage) => {
    const version = (isNew) => async (ctx) => {
      const first = await stage.step(ctx, isNew(ctx, 'early') ? 'new first' : 'old first');
      await ctx.signal('go');
      const second = await stage.step(ctx, isNew(ctx, 'late') ? 'new second' : 'old second');
      await ctx.sleep(1);
      await ctx.signal('go');
      return [first, second, isNew(ctx, 'early')];
    };
    const handle = stage.client.handle(stage.id);
    const deploy = async (isNew) => {
      await stage.idle();
      await stage.worker.stop();
      stage.worker = await stage.serve(version(isNew));
      await handle.signal('go');
    };
    await stage.start(version(() => false));
    await deploy((ctx, name) => ctx.patched(name));
    await until(async () => (await stage.events('timerFired')).length > 0);
    await deploy((ctx, name) => name === 'late' || ctx.patched(name));
    assert.deepEqual(await handle.result(), ['old first', 'new second', false]);
    assert.deepEqual(await stage.events('workflowTaskFailed'), []);
  });
});
