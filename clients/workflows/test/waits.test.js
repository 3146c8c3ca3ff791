import assert from 'node:assert/strict';
import { ActivityError, CancelledError, NonRetryableError } from '../dist/index.js';
import { gate, raise, suite, until, untilAborted } from './support.js';

const CANCELLED = { name: 'WorkflowFailedError', status: 'cancelled' };

suite('sleeps and signals', (it) => {
  it('a sleep is a timer, and a time in the past is the shortest one', async (stage) => {
    await stage.run(async (ctx) => {
      for (const duration of ['0.05s', 0, -5000]) await ctx.sleep(duration);
    });
    const timers = (await stage.events('timerStarted')).map(({ timerId, startToFireTimeout }) => [timerId, parseFloat(startToFireTimeout)]);
    assert.deepEqual(timers, [['1-sleep', 0.05], ['2-sleep', 0.001], ['3-sleep', 0.001]]);
  });

  it('signals are kept until the code asks, and come in order', async (stage) => {
    const handle = await stage.start(async (ctx) => {
      await ctx.signal('go');
      return [await ctx.signal('item'), ...(await Promise.all([ctx.signal('item'), ctx.signal('item', { timeout: '1h' }), ctx.signal('item')]))];
    });
    for (const [name, value] of [['item', 1], ['other', 0], ['item', false], ['go'], ['item', null], ['item', { last: true }]]) await handle.signal(name, value);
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
    assert.deepEqual((await stage.events('timerCanceled')).map(({ timerId }) => timerId), ['2-signal-approve']);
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

  it('a wait that has lost a race still takes the next signal, so a loop can keep it', async (stage) => {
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
    assert.deepEqual((await handle.result()).sort((a, b) => a - b), numbers);
    assert.equal(stage.ran.length, numbers.length);
  });
});

suite('activities', (it) => {
  it('an activity gets its arguments and options, on another task queue', async (stage) => {
    const taskQueue = `${stage.id} other`;
    await stage.serve(undefined, { taskQueue, activities: { add: (a, b) => a + b } });
    const options = { taskQueue, timeout: '1m', heartbeatTimeout: '30s', fairnessKey: 'ada', retry: { attempts: Infinity, factor: 1.5 } };
    assert.equal(await stage.run((ctx) => ctx.activity('add', [3, 4], options)), 7);
    const { activityId, startToCloseTimeout, heartbeatTimeout, priority, retryPolicy } = await stage.event('activityTaskScheduled');
    assert.deepEqual([activityId, startToCloseTimeout, heartbeatTimeout, priority], ['1', '60s', '30s', { fairnessKey: 'ada' }]);
    assert.deepEqual(retryPolicy, { initialInterval: '1s', backoffCoefficient: 1.5, maximumInterval: '300s' });
  });

  it('the server retries it, until an error forbids that', async (stage) => {
    let attempts = 0;
    const flaky = () => raise(++attempts < 3 ? new Error('again') : new NonRetryableError('refused'));
    const code = (ctx) => ctx.activity('flaky', [], { retry: { initialDelay: 1 } }).catch((error) => [error instanceof ActivityError, error.message]);
    assert.deepEqual(await stage.run(code, {}, { activities: { flaky } }), [true, 'activity "flaky" failed: refused']);
    assert.equal(attempts, 3);
  });

  it('a timeout, a missing function and a result that cannot be stored are named', async (stage) => {
    const activities = { hangs: () => new Promise(() => {}), map: () => new Map() };
    const failure = (ctx, name, options) => ctx.activity(name, [], options).catch(({ cause }) => `${cause.name}: ${cause.message}`);
    const retry = { attempts: 1 };
    const code = (ctx) => Promise.all([failure(ctx, 'hangs', { timeout: 100, retry }), failure(ctx, 'toString', { retry }), failure(ctx, 'map')]);
    const [timeout, missing, map] = await stage.run(code, {}, { activities });
    assert.match(timeout, /^TimeoutError: .*StartToClose/);
    assert.equal(missing, 'Error: the worker has no activity "toString"; it has "hangs", "map"');
    assert.equal(map, 'PayloadError: the result of activity "map" cannot be stored as JSON: it is of the class Map');
  });

  it('an invalid Date does not become null', async (stage) => {
    await assert.rejects(stage.run((ctx) => ctx.activity('book', [{ at: new Date(NaN) }])), /its field "at" is an invalid Date/);
  });

  it('heartbeats go out by themselves', async (stage) => {
    const end = gate();
    const handle = await stage.start((ctx) => ctx.activity('long', [], { heartbeatTimeout: '3s' }), {}, { activities: { long: () => end } });
    await until(async () => {
      const [pending] = (await stage.http('')).pendingActivities ?? [];
      return Date.parse(pending?.lastHeartbeatTime) > Date.parse(pending?.lastStartedTime) + 500;
    });
    end.open('done');
    assert.equal(await handle.result(), 'done');
  });

  it('large inputs are spread over commits', async (stage) => {
    const code = (ctx) => Promise.all([1, 2, 3, 4].map((index) => ctx.activity('measure', ['x'.repeat(1_200_000 + index)], { timeout: '30s' })));
    assert.deepEqual(await stage.run(code, { taskTimeout: '30s' }, { activities: { measure: (text) => text.length } }), [1_200_001, 1_200_002, 1_200_003, 1_200_004]);
  });
});

suite('cancellation', (it) => {
  it('it rejects what waits, and later calls work', async (stage) => {
    let names;
    const handle = await stage.start(async (ctx) => {
      const outcomes = await Promise.allSettled([ctx.sleep('1h'), ctx.signal('never', { timeout: '1h' }), ctx.activity('nobody')]);
      names = outcomes.map(({ reason }) => reason.name);
      await stage.step(ctx, 'undo');
      await ctx.sleep(1);
      await stage.step(ctx, 'undo more');
      throw outcomes[0].reason;
    });
    await stage.idle();
    await handle.cancel();
    await assert.rejects(handle.result(), CANCELLED);
    assert.deepEqual([names, stage.ran], [Array(3).fill('CancelledError'), ['undo', 'undo more']]);
    assert.deepEqual([(await stage.events('timerCanceled')).length, (await stage.events('activityTaskCancelRequested')).length], [2, 1]);
    assert.deepEqual(await stage.events('workflowTaskFailed'), []);
  });

  it('it aborts running steps, and waits for all of them', async (stage) => {
    const tidied = gate();
    let reason;
    const slow = (info) => untilAborted(info).catch((error) => tidied.then(() => raise((reason = error))));
    const handle = await stage.start((ctx) => Promise.all([ctx.step('quick', untilAborted), stage.step(ctx, 'slow', slow)]));
    await stage.begun('slow');
    await handle.cancel();
    await until(async () => (await stage.outcomes()).length > 0);
    tidied.open();
    await assert.rejects(handle.result(), CANCELLED);
    assert.ok(reason instanceof CancelledError);
    assert.deepEqual(await stage.outcomes(), ['quick 1 cancelled', 'slow 1 cancelled']);
  });

  for (const [title, before] of [['', () => {}], [', also after a race', (ctx) => Promise.race([ctx.sleep(1), ctx.signal('loser')])]]) {
    it(`a step that succeeds all the same returns its result, and the next call is rejected${title}`, async (stage) => {
      const code = async (ctx) => {
        await before(ctx);
        const paid = await stage.step(ctx, 'pay', (info) => untilAborted(info).catch(() => 'paid'));
        await stage.step(ctx, 'ship').catch(() => stage.step(ctx, `undo ${paid}`));
        await ctx.sleep(1);
      };
      const handle = await stage.start(code);
      await stage.begun('pay');
      await handle.cancel();
      await handle.result();
      assert.deepEqual(stage.ran, ['pay', 'undo paid']);
    });
  }

  it('code that awaits the loser of a race learns of it, though the next step succeeds', async (stage) => {
    const loserEnded = () => until(async () => (await stage.outcomes()).includes('loser 1 cancelled'));
    const handle = await stage.start(async (ctx) => {
      const loser = stage.step(ctx, 'loser', untilAborted);
      await Promise.race([loser, ctx.sleep(1)]);
      await stage.step(ctx, 'pay', loserEnded);
      await loser;
      await stage.step(ctx, 'ship');
    });
    await stage.begun('pay');
    await handle.cancel();
    await assert.rejects(handle.result(), CANCELLED);
    assert.deepEqual(await stage.outcomes(), ['loser 1 cancelled', 'pay 1 completed']);
  });

  it('steps that wait for a retry end in one commit', async (stage) => {
    const fail = () => raise(new Error('again'));
    const handle = await stage.start((ctx) => Promise.all(['a', 'b', 'c'].map((name) => stage.step(ctx, name, fail, { retry: { initialDelay: '1h' } }))));
    await stage.idle();
    await handle.cancel();
    await assert.rejects(handle.result(), CANCELLED);
    const commits = (await stage.markers()).filter(({ state }) => state === 'cancelled').map(({ commit }) => commit);
    assert.deepEqual([commits, stage.ran.length], [Array(3).fill(commits[0]), 3]);
  });

  it('a run that is cancelled before a worker has it begins no step', async (stage) => {
    const handle = await stage.client.start('main', { id: stage.id });
    await handle.cancel();
    await stage.serve((ctx) => Promise.all([stage.step(ctx, 'first'), ctx.activity('second')]));
    await assert.rejects(handle.result(), CANCELLED);
    assert.deepEqual([stage.ran, await stage.events('activityTaskScheduled')], [[], []]);
  });

  it('it does not cancel an activity or a timer that has ended after it', async (stage) => {
    const taskQueue = `${stage.id} other`;
    const duration = 3000 * stage.scale;
    const code = (ctx) => Promise.all([ctx.activity('one', [], { taskQueue }), ctx.sleep(duration), ctx.signal('never')]).catch(() => ctx.sleep(1).then(() => 'tidy'));
    const handle = stage.client.handle(stage.id);
    await stage.within(duration, async () => {
      await stage.start(code);
      await stage.worker.stop();
      await handle.cancel();
    });
    await stage.serve(undefined, { taskQueue, activities: { one: () => 1 } });
    await Promise.all([stage.event('activityTaskCompleted'), stage.event('timerFired')]);
    await stage.serve(code);
    assert.equal(await handle.result(), 'tidy');
    assert.deepEqual(await stage.events('workflowTaskFailed'), []);
  });
});
