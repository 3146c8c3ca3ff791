import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { workflow } from '../dist/index.js';
import { gate, launch, suite, until } from './support.js';

suite('concurrency', (it) => {
  for (const concurrency of [1, 12]) {
    it(`a worker has ${concurrency} runs at a time, whoever starts them`, async (stage) => {
      const end = gate();
      let [running, most] = [0, 0];
      const work = async () => {
        most = Math.max(most, ++running);
        await end;
        running--;
      };
      const worker = await stage.serve((ctx, index) => ctx.step('work', work).then(() => index), {
        concurrency,
      });
      const indexes = Array.from({ length: 20 }, (_, index) => index);
      const handles = await Promise.all(
        indexes.map((index) =>
          (index % 2 ? worker : stage.client).start('main', { args: [index] }),
        ),
      );
      await until(() => running >= concurrency);
      end.open();
      assert.deepEqual(await Promise.all(handles.map((handle) => handle.result())), indexes);
      assert.equal(most, concurrency);
    });
  }

  for (const starter of ['worker', 'client']) {
    it(`a step that waits for another run through a ${starter} does not count`, async (stage) => {
      const below = (depth) => stage[starter].run('main', { args: [depth - 1] });
      const code = async (ctx, depth) => 1 + (await ctx.step('below', () => depth && below(depth)));
      stage.worker = await stage.serve(code, { concurrency: 2 });
      assert.deepEqual(await Promise.all([3, 3, 3].map(below)), [3, 3, 3]);
    });
  }

  it('runs that wait, and starts that are refused, do not count', async (stage) => {
    const handle = await stage.start(
      (ctx, waits) => (waits ? ctx.signal('go') : ctx.activity('one')),
      { args: [true] },
      { concurrency: 10, activities: { one: () => 1 } },
    );
    for (let count = 0; count < 12; count++) {
      await stage.worker.start('main', { args: [true] });
      await assert.rejects(stage.worker.start('main', { id: handle.workflowId }), {
        name: 'AlreadyStartedError',
      });
    }
    assert.equal(await stage.worker.run('main'), 1);
  });
});

suite(
  'several workers',
  (it) => {
    /** The first worker has one permit, so the run's next task from the queue goes to the second. */
    async function startOnFirst(stage, code) {
      const handle = await stage.start(code, { taskTimeout: '1m' }, { concurrency: 1 });
      await stage.begun('charge');
      await stage.serve(code);
      return handle;
    }

    const disturbances = {
      'a signal': (handle) => handle.signal('note'),
      'a cancellation': (handle) => handle.cancel(),
      'more signals than can wait': async (handle) => {
        for (let count = 0; count < 12; count++) await handle.signal('note');
      },
    };
    for (const [title, disturb] of Object.entries(disturbances)) {
      it(`a last step that meets ${title} runs once, and counts`, async (stage) => {
        const end = gate();
        const handle = await startOnFirst(stage, (ctx) => stage.step(ctx, 'charge', () => end));
        await disturb(handle);
        end.open('paid');
        assert.deepEqual([await handle.result(), stage.ran], ['paid', ['charge']]);
      });
    }

    it('a step beside a command that the server refuses is recorded', async (stage) => {
      const [end, go] = [gate(), gate()];
      const refused = (ctx) =>
        ctx.step('wait', () => go).then(() => ctx.activity('x'.repeat(2000)));
      await startOnFirst(stage, (ctx) =>
        Promise.all([stage.step(ctx, 'charge', () => end), refused(ctx)]),
      );
      go.open();
      await stage.event('workflowTaskFailed');
      end.open();
      await until(async () => (await stage.outcomes()).includes('charge 1 completed'));
      assert.deepEqual(stage.ran, ['charge']);
    });

    it('runs of a new workflow reach the one worker of four that has it', async (stage) => {
      const old = async () => 'old';
      await stage.serve(undefined, { workflows: [workflow('new', async () => 'new')] });
      await Promise.all([old, old, old].map((code) => stage.serve(code)));
      const results = Array.from({ length: 12 }, () => stage.client.run('new'));
      assert.deepEqual(await Promise.all(results), Array(12).fill('new'));
    });
  },
  { 'history.maximumBufferedEventsBatch': 3 },
);

suite('a foreign await that ends after the task', (it) => {
  it('the run is stuck, and goes on with corrected code', async (stage) => {
    const idle = gate();
    const handle = await stage.start(
      async (ctx) => {
        void ctx.signal('stop');
        await idle.then(() => setTimeout(20));
        await stage.step(ctx, 'late');
      },
      { taskTimeout: '2s' },
    );
    await stage.idle();
    idle.open();
    await assert.rejects(handle.result(), {
      name: 'WorkflowStuckError',
      message: /something other/,
    });
    assert.match(stage.errors[0].message, /cannot go on/);
    assert.equal((await stage.events('workflowExecutionSignaled')).length, 1);
    await stage.worker.stop();
    await stage.serve((ctx) => stage.step(ctx, 'mended'));
    await stage.event('workflowExecutionCompleted');
    assert.deepEqual(stage.ran, ['mended']);
  });
});

suite('a stop', (it) => {
  // With this timeout, a run that is not handed over outlasts the test.
  const taskTimeout = '2m';

  it('it commits the running step, and hands the run over at once', async (stage) => {
    const end = gate();
    const code = (name) => async (ctx) => [
      await stage.step(ctx, 'first', () => end),
      await stage.step(ctx, 'second', () => name),
    ];
    await stage.start(code('old'), { taskTimeout });
    await stage.begun('first');
    await stage.serve(code('new'));
    const stopped = Promise.all([stage.worker.stop(), stage.worker.stop()]);
    end.open('old');
    await stopped;
    assert.deepEqual(await stage.client.handle(stage.id).result(), ['old', 'new']);
    assert.deepEqual(
      [stage.ran, await stage.events('workflowTaskTimedOut'), stage.errors],
      [['first', 'second'], [], []],
    );
  });

  it('after the grace it aborts the step, which runs again as the same attempt', async (stage) => {
    let signal;
    const handle = await stage.start(
      (ctx) => stage.step(ctx, 'long', (info) => new Promise(() => (signal = info.signal))),
      { taskTimeout },
    );
    await stage.begun('long');
    await stage.worker.stop({ grace: '100ms' });
    assert.ok(signal.aborted);
    await assert.rejects(handle.result(), { name: 'ClosedError' });
    await stage.serve((ctx) => ctx.step('long', ({ attempt }) => attempt));
    assert.equal(await stage.client.handle(stage.id).result(), 1);
  });

  it('it waits for a running activity', async (stage) => {
    const [begun, end] = [gate(), gate()];
    const long = () => {
      begun.open();
      return end;
    };
    const worker = await stage.serve(undefined, { activities: { long } });
    const handle = await stage.start((ctx) => ctx.activity('long'));
    await begun;
    const stopped = worker.stop();
    await stage.idle();
    end.open('done');
    await stopped;
    assert.equal(await handle.result(), 'done');
  });

  it('no step runs twice while workers come and go', async (stage) => {
    const code = async (ctx, index) => {
      for (const name of ['a', 'b', 'c']) await stage.step(ctx, `${name}${index}`);
      return index;
    };
    const indexes = Array.from({ length: 30 }, (_, index) => index);
    const results = Promise.all(
      indexes.map((index) => stage.client.run('main', { args: [index] })),
    );
    for (let count = 0; count < 4; count++) await (await stage.serve(code)).stop();
    await stage.serve(code);
    assert.deepEqual(await results, indexes);
    assert.equal(stage.ran.length, 90);
  });

  it('it ends while the server is away', async (stage) => {
    const proxy = await stage.proxy();
    const end = gate();
    const handle = await stage.start(
      (ctx) => stage.step(ctx, 'long', () => end),
      {},
      { address: proxy.address },
    );
    await stage.begun('long');
    proxy.stop();
    end.open();
    await stage.worker.stop({ grace: 100 });
    await assert.rejects(handle.result(), { name: 'ClosedError' });
  });
});

suite('processes', (it) => {
  it('a history has the version of the package', async (stage) => {
    await stage.run(async () => {});
    const { version } = JSON.parse(
      readFileSync(new URL('../package.json', import.meta.url), 'utf8'),
    );
    assert.equal((await stage.event('workflowTaskCompleted')).sdkMetadata.sdkVersion, version);
  });

  it('a worker lives until SIGTERM, and then exits by itself, though a step and an activity hang', async (stage) => {
    const program = launch(stage, 'worker.js');
    await stage.client.start('hangs', { taskTimeout: '2m' });
    await until(() => program.stdout.includes('step') && program.stdout.includes('activity'));
    program.child.kill('SIGTERM');
    assert.deepEqual([await program.exited, program.stderr], [0, '']);
  });

  it('a step that blocks the event loop beyond the task timeout runs once', async (stage) => {
    const program = launch(stage, 'worker.js');
    assert.equal(await stage.client.run('blocks', { id: stage.id, taskTimeout: '1s' }), 1);
    await stage.event('workflowTaskTimedOut');
    assert.equal(await stage.client.run('count'), 1);
    assert.equal(program.stderr, '');
  });

  it('a branch that fails before it is awaited does not end the worker', async (stage) => {
    const program = launch(stage, 'worker.js');
    assert.equal(
      await Promise.race([stage.client.run('branches'), program.exited]),
      'step "mail" failed: no address',
    );
  });

  it('nor does a branch whose call has wrong arguments', async (stage) => {
    const program = launch(stage, 'worker.js');
    assert.deepEqual(await Promise.race([stage.client.run('refused'), program.exited]), [
      'PayloadError',
      'TypeError',
    ]);
  });

  it('`require` loads the package, and an idle client lets the process exit', async (stage) => {
    await stage.serve(async () => 'required');
    const program = launch(stage, 'caller.cjs');
    assert.deepEqual(
      [await program.exited, program.stdout, program.stderr],
      [0, 'required\nrequired\n', ''],
    );
  });
});
