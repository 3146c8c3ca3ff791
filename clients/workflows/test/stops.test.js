// The ways in which code stops its own calls, and limits them.

import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { NonRetryableError, workflow } from '../dist/index.js';
import { gate, raise, suiteIn, until, untilAborted } from './support.js';

const nameOfError = (promise) => promise.catch((error) => error.name);

suiteIn([1], 'a cancelled ctx.race', (it) => {
  for (const waits of [1, 3]) {
    it(`with ${waits} waits is followed by clean-up without a shield`, async (stage) => {
      const handle = await stage.start(async (ctx) => {
        try {
          await ctx.race(Array.from({ length: waits }, () => () => ctx.sleep('1h')));
        } finally {
          await stage.step(ctx, 'tidy');
          await stage.step(ctx, 'notify');
        }
      });
      await stage.event('timerStarted');
      await handle.cancel();
      await stage.event('workflowExecutionCanceled');
      assert.deepEqual(stage.ran, ['tidy', 'notify']);
    });
  }
});

suiteIn([1, 2], 'ctx.race', (it) => {
  it("stops a loser's step, retry and child before it returns", async (stage) => {
    const flaky = () => raise(new Error('again'));
    const child = workflow('child', (ctx) => ctx.sleep('1h'));
    const main = workflow('main', async (ctx) => {
      const winner = await ctx.race([
        () => stage.step(ctx, 'running', untilAborted),
        () => stage.step(ctx, 'retried', flaky, { retry: { initialDelay: '1h' } }),
        () => ctx.child(child, { id: `${stage.id}-child` }),
        () => ctx.signal('time is up'),
      ]);
      const statusOfChild = () => stage.client.handle(`${stage.id}-child`).status();
      return [winner, (await ctx.step('look', statusOfChild)).status];
    });
    const handle = await stage.start(undefined, {}, { workflows: [main, child] });
    await stage.event('childWorkflowExecutionStarted');
    await until(async () => (await stage.outcomes()).includes('retried 1 failed'));
    await handle.signal('time is up', 'late');
    assert.deepEqual(await handle.result(), ['late', 'cancelled']);
    assert.deepEqual([stage.ran, await stage.warnings()], [['running', 'retried'], []]);
  });

  it('a loser gets a result that comes all the same, and then only shielded calls run', async (stage) => {
    const code = async (ctx) => {
      const booking = async () => {
        await stage.step(ctx, 'book', (info) => untilAborted(info).catch(() => {}));
        await stage.step(ctx, 'confirm').catch(() => ctx.shield(() => stage.step(ctx, 'release')));
      };
      return ctx.race([booking, () => stage.step(ctx, 'winner')]);
    };
    assert.equal(await stage.run(code), 'winner');
    assert.deepEqual(stage.ran, ['book', 'winner', 'release']);
  });

  it("it waits for a loser's clean-up, and reports if that fails", async (stage) => {
    await stage.run(async (ctx) => {
      const release = () =>
        ctx
          .sleep(50)
          .then(() => stage.step(ctx, 'release', () => raise(new NonRetryableError('no'))));
      await ctx.race([
        () => ctx.sleep(1),
        () => ctx.sleep('1h').finally(() => ctx.shield(release)),
      ]);
      await stage.step(ctx, 'acquire');
    });
    assert.deepEqual(stage.ran, ['release', 'acquire']);
    assert.match((await stage.warnings()).join(), /^unhandled-error: .*"release"/);
  });

  it("the winner's other work goes on, and a dropped result is reported", async (stage) => {
    const code = async (ctx) => {
      const deaf = () => ctx.step('charge', (info) => untilAborted(info).catch(() => {}));
      const [mail] = await ctx.race([
        deaf,
        () => ctx.step('wait', String).then(() => [stage.step(ctx, 'mail')]),
      ]);
      return mail;
    };
    assert.equal(await stage.run(code), 'mail');
    assert.match((await stage.warnings()).join(), /^late-result: step "charge"/);
  });

  it('the first error wins too', async (stage) => {
    const failing = (ctx) => ctx.step('fail', () => raise(new NonRetryableError('no')));
    const code = (ctx) => nameOfError(ctx.race([() => ctx.sleep('1h'), () => failing(ctx)]));
    assert.equal(await stage.run(code), 'StepError');
  });

  it('a loser takes no signal', async (stage) => {
    const handle = await stage.client.start('main', { id: stage.id });
    for (const name of ['b', 'a', 'a', 'b']) await handle.signal(name, name);
    await stage.serve(async (ctx) => {
      const next = () => ctx.race(['a', 'b'].map((name) => async () => await ctx.signal(name)));
      return [await next(), await next(), await next(), await next()];
    });
    assert.deepEqual(await handle.result(), ['b', 'a', 'a', 'b']);
  });

  it('promises in place of functions are a mistake', async (stage) => {
    await assert.rejects(
      stage.run((ctx) => ctx.race([ctx.sleep(1)])),
      { name: 'WorkflowStuckError', message: /a function is missing/ },
    );
  });
});

suiteIn([1, 2], "a call's signal", (it) => {
  it('stops that call and no other', async (stage) => {
    const end = gate();
    const handle = await stage.start(async (ctx) => {
      const controller = new AbortController();
      const options = { signal: controller.signal };
      ctx.on('skip', () => controller.abort());
      const other = stage.step(ctx, 'other', () => end);
      return [
        await nameOfError(stage.step(ctx, 'stopped', untilAborted, options)),
        await nameOfError(stage.step(ctx, 'refused', undefined, options)),
        await stage.step(ctx, 'next', () => end.open('done')).then(() => other),
      ];
    });
    await stage.begun('stopped');
    await handle.signal('skip');
    assert.deepEqual(await handle.result(), ['CancelledError', 'CancelledError', 'done']);
    assert.deepEqual(stage.ran, ['other', 'stopped', 'next']);
  });

  it('must not be aborted by a timer, which a replay would not repeat', async (stage) => {
    const code = (ctx) => ctx.step('slow', () => delay(200), { signal: AbortSignal.timeout(1) });
    await assert.rejects(stage.run(code), { name: 'WorkflowStuckError', message: /use ctx.race/ });
  });
});

suiteIn([1, 2], 'maxParallelSteps', (it) => {
  it("limits the steps of a run, and the workflow's option comes first", async (stage) => {
    const [running, most] = [{}, {}];
    const code = (ctx, name) => {
      const body = async () => {
        running[name] = (running[name] ?? 0) + 1;
        most[name] = Math.max(most[name] ?? 0, running[name]);
        await delay(5);
        running[name]--;
      };
      return Promise.all(Array.from({ length: 12 }, (_, index) => ctx.step(`${index}`, body)));
    };
    const workflows = [workflow('own', code, { maxParallelSteps: 3 }), workflow('default', code)];
    const worker = await stage.serve(undefined, { workflows, maxParallelSteps: 2 });
    await Promise.all(workflows.map(({ name }) => worker.run(name, { args: [name] })));
    assert.deepEqual(most, { own: 3, default: 2 });
  });
});
