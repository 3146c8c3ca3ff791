import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { MissedWindow } from '../../../tests/shared/node/index.js';
import { NonRetryableError, StepError } from '../dist/index.js';
import { gate, raise, suite, until, untilAborted } from './support.js';

const range = (count) => Array.from({ length: count }, (_, index) => index);

suite('steps', (it) => {
  it('each earlier result is in the history before a step begins', async (stage) => {
    const seen = await stage.run(async (ctx) => {
      const counts = [];
      for (const index of range(4))
        counts.push(await ctx.step(`count ${index}`, async () => (await stage.outcomes()).length));
      return counts;
    });
    assert.deepEqual(seen, [0, 1, 2, 3]);
  });

  it('a run gets its arguments and ids, and records a marker in the documented form', async (stage) => {
    const before = Date.now();
    const handle = await stage.start(
      async (ctx, a, b) => [ctx.workflowId, ctx.runId, await ctx.step('add', () => a + b)],
      { args: [3, 4] },
    );
    assert.deepEqual(await handle.result(), [stage.id, handle.runId, 7]);
    const { userMetadata, markerRecordedEventAttributes: marker } = (
      await stage.history()
    ).findLast((event) => event.markerRecordedEventAttributes);
    const { startedAt, endedAt, ...facts } = marker.details.step[0];
    assert.deepEqual(facts, {
      version: 1,
      number: 1,
      name: 'add',
      attempt: 1,
      state: 'completed',
      attempts: 10,
    });
    assert.ok(before <= startedAt && startedAt <= endedAt && endedAt <= Date.now());
    assert.deepEqual(
      [marker.markerName, marker.details.result, userMetadata.summary],
      ['steadfast-step', [7], 'add'],
    );
    const { sdkMetadata, identity } = await stage.event('workflowTaskCompleted');
    assert.equal(sdkMetadata.sdkName, 'steadfast-workflows');
    assert.ok(identity.startsWith(`${process.pid}@`));
  });

  it('retries have growing pauses, and keep their key', async (stage) => {
    const seen = [];
    const flaky = ({ attempt, idempotencyKey }) => {
      seen.push(idempotencyKey);
      return attempt < 5 ? raise(new Error(`no ${attempt}`)) : attempt;
    };
    const retry = { attempts: Infinity, initialDelay: 10, factor: 3, maxDelay: '100ms' };
    const [attempt, otherKey] = await stage.run(async (ctx) => [
      await ctx.step('flaky', flaky, { retry }),
      await ctx.step('other', (info) => info.idempotencyKey),
    ]);
    assert.equal(attempt, 5);
    assert.deepEqual(seen, Array(5).fill(seen[0]));
    assert.notEqual(otherKey, seen[0]);
    const failed = (await stage.markers()).filter(({ state }) => state === 'failed');
    assert.deepEqual(
      failed.map(({ retryIn, attempts, failure }) => [retryIn, attempts, failure.message]),
      [10, 30, 90, 100].map((ms, index) => [ms, undefined, `no ${index + 1}`]),
    );
    const timers = (await stage.events('timerStarted')).map(({ timerId, startToFireTimeout }) => [
      timerId,
      parseFloat(startToFireTimeout),
    ]);
    assert.deepEqual(timers, [
      ['1-retry-1-flaky', 0.01],
      ['1-retry-2-flaky', 0.03],
      ['1-retry-3-flaky', 0.09],
      ['1-retry-4-flaky', 0.1],
    ]);
  });

  it('the last failure reaches the code as a StepError, and then the caller', async (stage) => {
    class Declined extends Error {}
    let caught;
    const charge = () => raise(new Declined('no funds', { cause: new RangeError('below zero') }));
    const result = stage.run((ctx) =>
      ctx
        .step('charge', charge, { retry: { attempts: 2, initialDelay: 1 } })
        .catch((error) => raise((caught = error))),
    );
    await assert.rejects(result, {
      name: 'WorkflowFailedError',
      status: 'failed',
      message: /step "charge" failed 2 times: no funds/,
    });
    assert.ok(caught instanceof StepError);
    assert.deepEqual(
      [caught.step, caught.attempts, caught.cause.name, caught.cause.cause.name],
      ['charge', 2, 'Declined', 'RangeError'],
    );
    assert.match(caught.cause.stack, /steps\.test\.js/);
    await assert.rejects(
      stage.client.handle(stage.id).result(),
      (error) => error.cause.name === 'StepError' && error.cause.cause.message === 'no funds',
    );
  });

  it('a NonRetryableError ends the attempts, but a TypeError in a step does not', async (stage) => {
    const body = ({ attempt }) =>
      raise(attempt === 1 ? new TypeError('fetch failed') : new NonRetryableError('refused'));
    await assert.rejects(
      stage.run((ctx) => ctx.step('pay', body, { retry: { initialDelay: 1 } })),
      /failed 2 times: refused/,
    );
  });

  it('a NonRetryableError of a second copy of the package ends the attempts', async (stage) => {
    const copy = await import('../dist/errors.js?copy');
    assert.notEqual(copy.NonRetryableError, NonRetryableError);
    const body = () => raise(new copy.NonRetryableError('refused'));
    assert.equal(
      await stage.run((ctx) =>
        ctx.step('pay', body, { retry: { initialDelay: 1 } }).catch((error) => error.attempts),
      ),
      1,
    );
  });

  it('a step sees the AsyncLocalStorage of its call, and never that of the start', async (stage) => {
    const storage = new AsyncLocalStorage();
    const look = (ctx, name) => ctx.step(name, () => storage.getStore() ?? 'none');
    const worker = await stage.serve(async (ctx) => [
      await look(ctx, 'outside'),
      await storage.run('workflow', look, ctx, 'inside'),
    ]);
    assert.deepEqual(await storage.run('request', () => worker.run('main')), ['none', 'workflow']);
  });

  it('a step may throw anything', async (stage) => {
    const circle = new Error('circle');
    circle.cause = circle;
    const thrown = [
      'text',
      undefined,
      null,
      { code: 7 },
      Object.create(null),
      Symbol('sign'),
      circle,
      new Error('x'.repeat(3 << 20)),
      new Error('\ud800'),
    ];
    const messages = await stage.run((ctx) =>
      Promise.all(
        thrown.map((value, index) =>
          ctx
            .step(`throw ${index}`, () => raise(value), { retry: { attempts: 1 } })
            .catch((error) => error.cause.message),
        ),
      ),
    );
    assert.deepEqual(messages, [
      'text',
      'undefined',
      'null',
      '{ code: 7 }',
      '[Object: null prototype] {}',
      'Symbol(sign)',
      'circle',
      `${'x'.repeat(8000)}…`,
      '\ufffd',
    ]);
  });

  it('an attempt that passes its timeout is aborted and retried, even if it never ends', async (stage) => {
    let signal;
    const body = (info) =>
      info.attempt === 1 ? new Promise(() => (signal = info.signal)) : 'in time';
    assert.equal(
      await stage.run((ctx) => ctx.step('slow', body, { timeout: 50, retry: { initialDelay: 1 } })),
      'in time',
    );
    assert.equal(signal.reason.name, 'TimeoutError');
    assert.equal(
      (await stage.markers()).find(({ failure }) => failure).failure.message,
      'the attempt has timed out after 50 ms',
    );
  });

  it('any text is a name', async (stage) => {
    const names = [
      '__proto__',
      'a "b"\n',
      '注文'.repeat(500),
      `x${'😀'.repeat(300)}`,
      '\0'.repeat(100),
    ];
    const body = ({ attempt }) => (attempt === 1 ? raise(new Error('again')) : attempt);
    assert.deepEqual(
      await stage.run((ctx) =>
        Promise.all(names.map((name) => ctx.step(name, body, { retry: { initialDelay: 1 } }))),
      ),
      [2, 2, 2, 2, 2],
    );
  });

  it('ctx inside a step fails that step', async (stage) => {
    await assert.rejects(
      stage.run((ctx) => ctx.step('outer', () => ctx.step('inner', () => 1))),
      /step "outer" failed: ctx was called inside a step/,
    );
  });
});

suite('parallel steps', (it) => {
  it('they run at the same time, and share a commit', async (stage) => {
    const all = gate();
    const meet = () => (stage.ran.length === 3 ? all.open() : all);
    await stage.run((ctx) =>
      Promise.all(['a', 'b', 'c'].map((name) => stage.step(ctx, name, meet))),
    );
    const commits = (await stage.markers()).map(({ commit }) => commit);
    assert.deepEqual(commits, Array(3).fill(commits[0]));
  });

  it('a replay delivers their results in the recorded order', async (stage) => {
    const gates = { a: gate(), b: gate(), c: gate() };
    const handle = await stage.start(async (ctx) => {
      const order = [];
      const branch = async (name) => {
        await stage.step(ctx, name, () => gates[name]);
        order.push(name);
        await stage.step(ctx, `${name} is number ${order.length}`);
      };
      await Promise.all(['a', 'b', 'c'].map(branch));
      await ctx.sleep(1);
      return order;
    });
    for (const [index, name] of ['c', 'a', 'b'].entries()) {
      gates[name].open();
      await stage.begun(`${name} is number ${index + 1}`);
    }
    assert.deepEqual(await handle.result(), ['c', 'a', 'b']);
    assert.equal(stage.ran.length, 6);
  });

  it('branches that begin just before the return are finished', async (stage) => {
    const code = async (ctx) => {
      await stage.step(ctx, 'list');
      ['a', 'b'].forEach(async (item) => {
        await stage.step(ctx, `load ${item}`);
        await stage.step(ctx, `send ${item}`);
      });
    };
    await stage.run(code);
    assert.deepEqual(
      (await stage.outcomes()).sort(),
      ['list', 'load a', 'load b', 'send a', 'send b'].map((name) => `${name} 1 completed`),
    );
  });

  it('calls that nobody awaits are finished before the run ends', async (stage) => {
    const flaky = ({ attempt }) => (attempt === 1 ? raise(new Error('again')) : attempt);
    const code = async (ctx) => {
      void ctx.step('retried', flaky, { retry: { initialDelay: 1 } });
      void ctx.step('fails', flaky, { retry: { attempts: 1 } }).catch(() => {});
      void stage.step(ctx, 'first').then(() => stage.step(ctx, 'second'));
      void ctx.activity('note');
      void ctx.sleep('1h');
      void ctx.signal('never');
      return 'done';
    };
    assert.equal(await stage.run(code, {}, { activities: { note: () => 1 } }), 'done');
    assert.deepEqual((await stage.outcomes()).sort(), [
      'fails 1 failed',
      'first 1 completed',
      'retried 1 failed',
      'retried 2 completed',
      'second 1 completed',
    ]);
    assert.equal((await stage.events('activityTaskCompleted')).length, 1);
  });

  it('the losers of a race are aborted when the run ends', async (stage) => {
    const signals = [];
    const lose = (info) => {
      signals.push(info.signal);
      return untilAborted(info);
    };
    const losers = (ctx) => [
      ctx.step('plain', lose),
      ctx.step('caught', lose).catch(() => null),
      ctx.step('mapped', lose).then(String),
    ];
    assert.equal(
      await stage.run((ctx) => Promise.race([...losers(ctx), ctx.step('winner', () => 'won')])),
      'won',
    );
    assert.deepEqual(
      signals.map(({ aborted }) => aborted),
      [true, true, true],
    );
  });

  it('a loser that ends later does not change the winner at a replay', async (stage) => {
    const late = gate();
    const winner = await stage.run(async (ctx) => {
      const slow = ctx.step('slow', () => late);
      const first = await Promise.race([slow, ctx.step('fast', () => 'fast')]);
      await ctx.step('free the loser', () => late.open('slow'));
      await slow;
      await ctx.sleep(1);
      return first;
    });
    assert.equal(winner, 'fast');
  });
});

suite('large runs', (it) => {
  it('1,200 parallel steps take several commits, and replay from a history of several pages', async (stage) => {
    const code = async (ctx) => {
      const values = await Promise.all(
        range(1200).map((index) =>
          stage.step(ctx, `item ${index}`, () => String(index).padEnd(1500)),
        ),
      );
      await ctx.signal('go');
      return values.map(Number);
    };
    await stage.start(code, { taskTimeout: '30s' });
    await stage.idle();
    await stage.worker.stop();
    const handle = (await stage.serve(code)).handle(stage.id);
    await handle.signal('go');
    assert.deepEqual(await handle.result(), range(1200));
    assert.equal(stage.ran.length, 1200);
    assert.ok(new Set((await stage.markers()).map(({ commit }) => commit)).size > 1);
  });

  it('large results are spread over commits', async (stage) => {
    const code = async (ctx) => {
      const texts = await Promise.all(
        range(4).map((index) =>
          stage.step(ctx, `text ${index}`, () => String(index).repeat(1_200_000)),
        ),
      );
      await ctx.sleep(1);
      return texts.map((text) => `${text.at(-1)} ${text.length}`);
    };
    assert.deepEqual(
      await stage.run(code, { taskTimeout: '30s' }),
      range(4).map((index) => `${index} 1200000`),
    );
    assert.deepEqual([stage.ran.length, stage.errors], [4, []]);
  });
});

suite('long steps', (it) => {
  it('heartbeats keep the task for longer than its timeout, and a marker shows the step', async (stage) => {
    const end = gate();
    const taskTimeout = 3000 * stage.scale;
    const hasOutlasted = async () => {
      const commits = (await stage.history()).filter(
        (event) => event.workflowTaskCompletedEventAttributes,
      );
      return (
        commits.length >= 4 &&
        Date.parse(commits.at(-1).eventTime) - Date.parse(commits[0].eventTime) > taskTimeout
      );
    };
    const hasLostTask = async () => (await stage.events('workflowTaskTimedOut')).length > 0;
    const stalls = await stage.stallsDuring(async () => {
      const handle = await stage.start((ctx) => stage.step(ctx, 'long', () => end), {
        taskTimeout,
      });
      await until(async () => (await hasOutlasted()) || hasLostTask());
      end.open('done');
      assert.equal(await handle.result(), 'done');
    });
    const stall = stalls.longest();
    // This holds however slow the machine is.
    assert.deepEqual(stage.ran, ['long']);
    // A heartbeat has a third of the timeout to arrive, and may meet one stall here and one in the server.
    if (stall > taskTimeout / 6)
      throw new MissedWindow(
        `the machine stalled for ${stall} ms, with a task timeout of ${taskTimeout} ms`,
      );
    assert.deepEqual(
      [await hasLostTask(), await stage.states()],
      [false, ['long 1 running', 'long 1 completed']],
    );
  });

  it('a timer and a retry do not wait for the next heartbeat', async (stage) => {
    const end = gate();
    const code = async (ctx) => {
      const long = ctx.step('long', () => end);
      await ctx.sleep('2.5s');
      await ctx.step(
        'flaky',
        ({ attempt }) => (attempt < 3 ? raise(new Error('again')) : end.open('done')),
        { retry: { initialDelay: 20 } },
      );
      return long;
    };
    const handle = await stage.start(code, { taskTimeout: '2m' });
    assert.equal(await handle.result({ signal: AbortSignal.timeout(60_000) }), 'done');
  });

  it('a signal and the result of an activity reach the code during a step', async (stage) => {
    const code = (ctx) =>
      Promise.race([
        stage.step(ctx, 'long', untilAborted),
        Promise.all([ctx.signal('stop'), ctx.activity('one')]),
      ]);
    const handle = await stage.start(code, {}, { activities: { one: () => 1 } });
    await stage.begun('long');
    await handle.signal('stop', 'enough');
    assert.deepEqual(await handle.result(), ['enough', 1]);
    assert.deepEqual(stage.ran, ['long']);
  });

  it('several queries are answered during a step', async (stage) => {
    const go = gate();
    const code = async (ctx) => {
      ctx.query('double', (value) => value * 2);
      await Promise.all([stage.step(ctx, 'long', untilAborted), ctx.step('short', () => go)]);
    };
    const handle = await stage.start(code);
    await stage.begun('long');
    const answers = Promise.all([1, 2, 3].map((value) => handle.query('double', value)));
    go.open();
    assert.deepEqual(await answers, [2, 4, 6]);
  });

  it('a step is aborted when its run is terminated', async (stage) => {
    let signal;
    const code = async (ctx) => {
      void stage.step(ctx, 'long', (info) => new Promise(() => (signal = info.signal)));
      // The worker learns of the end at its next commit.
      for (;;) await ctx.sleep(200);
    };
    const handle = await stage.start(code, { taskTimeout: '2m' });
    await stage.begun('long');
    await stage.http('/terminate', { reason: 'enough' });
    await assert.rejects(handle.result(), {
      status: 'terminated',
      message: /was terminated: enough/,
    });
    await until(() => signal.aborted);
  });

  it('a step that outlasts a pause does not begin on another worker', async (stage) => {
    const end = gate();
    const code = (ctx) => stage.step(ctx, 'long', () => end);
    const handle = await stage.start(code, {}, { concurrency: 1 });
    await stage.begun('long');
    await stage.serve(code);
    await stage.http('/pause', { reason: 'a test', identity: 'test', requestId: 'pause' });
    await stage.idle();
    await stage.http('/unpause', { reason: 'a test', identity: 'test', requestId: 'unpause' });
    end.open('done');
    assert.deepEqual([await handle.result(), stage.ran], ['done', ['long']]);
  });

  it('a worker that stops during a pause saves the outcomes of its steps', async (stage) => {
    const [early, late] = [gate(), gate()];
    const decline = () => late.then(() => Promise.reject(new RangeError('declined')));
    const code = (ctx) =>
      Promise.all([
        stage.step(ctx, 'early', () => early),
        stage.step(ctx, 'empty', () => late),
        stage
          .step(ctx, 'failing', decline, { retry: { attempts: 1 } })
          .catch(({ cause }) => cause.name),
      ]);
    await stage.start(code);
    await stage.begun('failing');
    await stage.http('/pause', { reason: 'a test', identity: 'test', requestId: 'pause' });
    await stage.idle();
    early.open('paid');
    const stopped = stage.worker.stop();
    await stage.event('workflowExecutionSignaled');
    late.open(null);
    await stopped;
    await stage.http('/signal/__steadfast_wake', { input: [null] });
    await stage.serve(code);
    await stage.http('/unpause', { reason: 'a test', identity: 'test', requestId: 'unpause' });
    assert.deepEqual(await stage.client.handle(stage.id).result(), ['paid', null, 'RangeError']);
    assert.deepEqual([stage.ran, stage.errors], [['early', 'empty', 'failing'], []]);
  });

  it('a paused run keeps the result of its running step, and begins no other', async (stage) => {
    const end = gate();
    const handle = await stage.start(
      async (ctx) => [await stage.step(ctx, 'first', () => end), await stage.step(ctx, 'second')],
      { taskTimeout: '1m' },
    );
    await until(async () => (await stage.states()).includes('first 1 running'));
    await stage.http('/pause', { reason: 'a test', identity: 'test', requestId: 'pause' });
    end.open('first');
    await until(async () => (await stage.outcomes()).length > 0);
    assert.deepEqual(stage.ran, ['first']);
    await stage.http('/unpause', { reason: 'a test', identity: 'test', requestId: 'unpause' });
    assert.deepEqual(await handle.result(), ['first', 'second']);
    assert.deepEqual([stage.ran, stage.errors], [['first', 'second'], []]);
  });
});

suite(
  'a server that allows heartbeats only for a second',
  (it) => {
    it('the worker adopts its running step with the next task', async (stage) => {
      const end = gate();
      const handle = await stage.start((ctx) => stage.step(ctx, 'long', () => end), {
        taskTimeout: '1s',
      });
      await stage.event('workflowTaskTimedOut');
      end.open('done');
      assert.equal(await handle.result(), 'done');
      assert.deepEqual(stage.ran, ['long']);
    });
  },
  { 'history.workflowTaskHeartbeatTimeout': '1s' },
);
