import assert from 'node:assert/strict';
import { ActivityError, NonRetryableError } from '../dist/index.js';
import { gate, raise, suite, until } from './support.js';

suite('sleeps and signals', (it) => {
  it('a sleep is a timer, and a time in the past is the shortest one', async (stage) => {
    await stage.run(async (ctx) => {
      for (const duration of ['0.05s', 0, -5000]) await ctx.sleep(duration);
    });
    const timers = (await stage.events('timerStarted')).map(({ timerId, startToFireTimeout }) => [
      timerId,
      parseFloat(startToFireTimeout),
    ]);
    assert.deepEqual(timers, [
      ['1-sleep', 0.05],
      ['2-sleep', 0.001],
      ['3-sleep', 0.001],
    ]);
  });

  it('signals are kept until the code asks, and come in order', async (stage) => {
    const handle = await stage.start(async (ctx) => {
      await ctx.signal('go');
      return [
        await ctx.signal('item'),
        ...(await Promise.all([
          ctx.signal('item'),
          ctx.signal('item', { timeout: '1h' }),
          ctx.signal('item'),
        ])),
      ];
    });
    for (const [name, value] of [
      ['item', 1],
      ['other', 0],
      ['item', false],
      ['go'],
      ['item', null],
      ['item', { last: true }],
    ])
      await handle.signal(name, value);
    assert.deepEqual(await handle.result(), [1, false, null, { last: true }]);
  });

  it('a wait that has timed out takes no signal, and a signal cancels its timer', async (stage) => {
    const handle = await stage.start(async (ctx) => {
      const first = await ctx.signal('approve', { timeout: 10 });
      const second = await ctx.signal('approve', { timeout: Infinity });
      await ctx.sleep(1);
      return [first === undefined, second];
    });
    await until(async () => (await stage.events('timerStarted')).length === 2);
    await handle.signal('approve', 'yes');
    assert.deepEqual(await handle.result(), [true, 'yes']);
    assert.deepEqual(
      (await stage.events('timerCanceled')).map(({ timerId }) => timerId),
      ['2-signal-approve'],
    );
  });

  it('a signal wins if it has come before the timeout, while no worker was there', async (stage) => {
    const timeout = 3000 * stage.scale;
    const code = async (ctx) => [await ctx.signal('approve', { timeout }), await ctx.sleep(1)];
    const handle = stage.client.handle(stage.id);
    await stage.within(timeout, async () => {
      await stage.start(code);
      await stage.worker.stop();
      await handle.signal('approve', 'yes');
    });
    await stage.event('timerFired');
    await stage.serve(code);
    assert.deepEqual(await handle.result(), ['yes', null]);
    assert.deepEqual(await stage.events('workflowTaskFailed'), []);
  });

  it('a loop can keep one wait for all its races', async (stage) => {
    const handle = await stage.start(async (ctx) => {
      const stop = ctx.signal('stop');
      for (;;) {
        const reason = await Promise.race([stop, ctx.sleep(20)]);
        if (reason) return reason;
      }
    });
    await until(async () => (await stage.events('timerFired')).length > 1);
    await handle.signal('stop', 'enough');
    assert.equal(await handle.result(), 'enough');
  });

  it('no signal of a burst is lost between steps', async (stage) => {
    const numbers = Array.from({ length: 30 }, (_, index) => index);
    const handle = await stage.start(async (ctx) => {
      const taken = [];
      for (const index of numbers) {
        const value = await ctx.signal('item', { timeout: '1h' });
        taken.push(await stage.step(ctx, `take ${index}`, () => value));
      }
      return taken;
    });
    await Promise.all(numbers.map((number) => handle.signal('item', number)));
    assert.deepEqual(
      (await handle.result()).sort((a, b) => a - b),
      numbers,
    );
    assert.equal(stage.ran.length, numbers.length);
  });
});

suite('activities', (it) => {
  it('an activity gets its arguments and options, on another task queue', async (stage) => {
    const taskQueue = `${stage.id} other`;
    await stage.serve(undefined, { taskQueue, activities: { add: (a, b) => a + b } });
    const options = {
      taskQueue,
      timeout: '1m',
      heartbeatTimeout: '30s',
      fairnessKey: 'ada',
      retry: { attempts: Infinity, factor: 1.5 },
    };
    assert.equal(await stage.run((ctx) => ctx.activity('add', [3, 4], options)), 7);
    const { activityId, startToCloseTimeout, heartbeatTimeout, priority, retryPolicy } =
      await stage.event('activityTaskScheduled');
    assert.deepEqual(
      [activityId, startToCloseTimeout, heartbeatTimeout, priority],
      ['1', '60s', '30s', { fairnessKey: 'ada' }],
    );
    assert.deepEqual(retryPolicy, {
      initialInterval: '1s',
      backoffCoefficient: 1.5,
      maximumInterval: '300s',
    });
  });

  it('the server retries it, until an error forbids that', async (stage) => {
    let attempts = 0;
    const flaky = () =>
      raise(++attempts < 3 ? new Error('again') : new NonRetryableError('refused'));
    const code = (ctx) =>
      ctx
        .activity('flaky', [], { retry: { initialDelay: 1 } })
        .catch((error) => [error instanceof ActivityError, error.message]);
    assert.deepEqual(await stage.run(code, {}, { activities: { flaky } }), [
      true,
      'activity "flaky" failed: refused',
    ]);
    assert.equal(attempts, 3);
  });

  it('a timeout, a missing function and a result that cannot be stored are named', async (stage) => {
    const activities = { hangs: () => new Promise(() => {}), huge: () => 'x'.repeat(3 << 20) };
    const failure = (ctx, name, options) =>
      ctx.activity(name, [], options).catch(({ cause }) => `${cause.name}: ${cause.message}`);
    const retry = { attempts: 1 };
    const code = (ctx) =>
      Promise.all([
        failure(ctx, 'hangs', { timeout: 100, retry }),
        failure(ctx, 'toString', { retry }),
        failure(ctx, 'huge'),
      ]);
    const [timeout, missing, huge] = await stage.run(code, {}, { activities });
    assert.match(timeout, /^TimeoutError: .*StartToClose/);
    assert.equal(missing, 'Error: the worker has no activity "toString"; it has "hangs", "huge"');
    assert.match(huge, /^PayloadError: the result of activity "huge" has \d+ bytes/);
  });

  it('an invalid Date does not become null', async (stage) => {
    await assert.rejects(
      stage.run((ctx) => ctx.activity('book', [{ at: new Date(NaN) }])),
      /its field "at" is an invalid Date/,
    );
  });

  it('heartbeats go out by themselves', async (stage) => {
    const end = gate();
    const handle = await stage.start(
      (ctx) => ctx.activity('long', [], { heartbeatTimeout: '3s' }),
      {},
      { activities: { long: () => end } },
    );
    await until(async () => {
      const [pending] = (await stage.http('')).pendingActivities ?? [];
      return Date.parse(pending?.lastHeartbeatTime) > Date.parse(pending?.lastStartedTime) + 500;
    });
    end.open('done');
    assert.equal(await handle.result(), 'done');
  });

  it('large inputs are spread over commits', async (stage) => {
    const code = (ctx) =>
      Promise.all(
        [1, 2, 3, 4].map((index) =>
          ctx.activity('measure', ['x'.repeat(1_200_000 + index)], { timeout: '30s' }),
        ),
      );
    assert.deepEqual(
      await stage.run(
        code,
        { taskTimeout: '30s' },
        { activities: { measure: (text) => text.length } },
      ),
      [1_200_001, 1_200_002, 1_200_003, 1_200_004],
    );
  });
});
