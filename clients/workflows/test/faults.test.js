import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { workflow } from '../dist/index.js';
import { gate, raise, suite, until, untilAborted } from './support.js';

/**
 * Gives the run to a worker that stops at its first fault. After more faults, the run would wait
 * for the timeout of a task.
 */
async function tryOnce(stage, code) {
  const fault = gate();
  const onError = (error) => {
    stage.errors.push(error);
    fault.open(stage.worker.stop());
  };
  stage.worker = await stage.serve(code, { concurrency: 1, onError });
  await fault;
}

/** The task has failed with a fault of this type, and the run is still open. */
async function assertFault(stage, type, message) {
  const { cause, failure } = await stage.event('workflowTaskFailed');
  assert.equal(
    cause,
    `WORKFLOW_TASK_FAILED_CAUSE_${type === 'ChangedCode' ? 'NON_DETERMINISTIC_ERROR' : 'WORKFLOW_WORKER_UNHANDLED_FAILURE'}`,
  );
  assert.deepEqual(
    [failure.source, failure.applicationFailureInfo.type],
    ['steadfast-workflows', type],
  );
  assert.ok(failure.message.includes(message), failure.message);
  if (type === 'ForeignAwait') assert.doesNotMatch(failure.stackTrace, /\n +at /);
  assert.ok(stage.errors.some((error) => error.message.includes(message)));
  assert.equal(
    (await stage.http('')).workflowExecutionInfo.status,
    'WORKFLOW_EXECUTION_STATUS_RUNNING',
  );
}

/** Replaces the worker, and returns the result of the run. */
async function deploy(stage, code, options) {
  await stage.worker.stop();
  stage.worker = await stage.serve(code, options);
  await stage.event('workflowExecutionCompleted');
  return stage.client.handle(stage.id).result();
}

/** Starts a run whose worker loses the server in the step "long", so that its task times out. */
async function loseTask(stage, code) {
  const proxy = await stage.proxy();
  await stage.start(code, { taskTimeout: '1s' }, { address: proxy.address });
  await stage.begun('long');
  proxy.isDown = true;
  proxy.cut();
  await stage.worker.stop({ grace: 0 });
  await stage.event('workflowTaskTimedOut');
}

/** A workflow that makes the calls in this script, and then waits for the signal "go". */
function program(stage, script) {
  const calls = {
    step: (ctx, name) => stage.step(ctx, name),
    sleep: (ctx) => ctx.sleep(1),
    signal: (ctx, name) => ctx.signal(name, { timeout: 1 }),
    activity: (ctx, name) => ctx.activity(name),
  };
  return async (ctx) => {
    for (const [kind, name] of script.split(', ').map((call) => call.split(' '))) {
      if (kind === 'return') return 'early';
      await calls[kind](ctx, name);
    }
    return ctx.signal('go');
  };
}

const CHANGES = {
  'a renamed step': [
    'step a, step b',
    'step a, step c',
    'call 2 was step "b", and is now step "c"',
  ],
  'an inserted step': [
    'step a, step b',
    'step new, step a, step b',
    'call 1 was step "a", and is now step "new"',
  ],
  'a removed step': ['step a, step b', 'step a', 'call 2 was step "b", and is now signal "go"'],
  'another order': ['step a, step b', 'step b, step a', 'call 1 was step "a", and is now step "b"'],
  'an earlier end': [
    'step a, step b',
    'step a, return',
    'call 2 was step "b", and the code now ends before it',
  ],
  'a sleep for a step': ['step a', 'sleep', 'call 1 was step "a", and is now a sleep'],
  'a step for a sleep': ['sleep', 'step a', 'call 1 was a sleep, and is now step "a"'],
  'a renamed signal': [
    'signal a',
    'signal b',
    'call 1 was signal "a" with a timeout, and is now signal "b"',
  ],
  'a renamed activity': [
    'activity a',
    'activity b',
    'call 1 was activity "a", and is now activity "b"',
  ],
  'a step for an activity': [
    'activity a',
    'step a',
    'call 1 was activity "a", and is now step "a"',
  ],
};

suite('changed code', (it) => {
  const options = { activities: { a: () => 1 } };

  for (const [title, [before, after, message]] of Object.entries(CHANGES)) {
    it(`${title} is named, no step runs, and the run goes on with the old code`, async (stage) => {
      const old = program(stage, `${before}, step last`);
      await stage.start(old, {}, options);
      await stage.begun('last');
      await stage.idle();
      await stage.worker.stop();
      const ran = [...stage.ran];
      await stage.client.handle(stage.id).signal('go', 'done');
      await tryOnce(stage, program(stage, after));
      await assertFault(stage, 'ChangedCode', `the workflow's code has changed: ${message}`);
      await assertFault(stage, 'ChangedCode', 'behind ctx.patched, or reset the run');
      assert.equal(await deploy(stage, old, options), 'done');
      assert.deepEqual(stage.ran, ran);
    });
  }

  it('parallel steps that now run in turn are named', async (stage) => {
    await stage.start((ctx) =>
      Promise.race([ctx.step('a', untilAborted), ctx.step('b', () => 1)]).then(() =>
        ctx.signal('go'),
      ),
    );
    await until(async () => (await stage.outcomes()).length > 0);
    await stage.worker.stop({ grace: 0 });
    await tryOnce(stage, program(stage, 'step a, step b'));
    await assertFault(
      stage,
      'ChangedCode',
      'call 2 was step "b", and the code now waits for step "a" before it',
    );
  });

  it('its calls do not enter the history after a task has timed out', async (stage) => {
    const old = (long) => (ctx) =>
      stage.step(ctx, 'first').then(() => stage.step(ctx, 'long', long));
    await loseTask(stage, old(untilAborted));
    stage.worker = await stage.serve((ctx) =>
      Promise.all([ctx.activity('wrong'), ctx.sleep('1h')]),
    );
    await assertFault(stage, 'ChangedCode', 'call 1 was step "first", and is now activity "wrong"');
    assert.deepEqual(
      [await stage.events('activityTaskScheduled'), await stage.events('timerStarted')],
      [[], []],
    );
    assert.equal(
      await deploy(
        stage,
        old(() => 'done'),
      ),
      'done',
    );
  });

  it('bodies, options, durations and calls that the run has not reached may change', async (stage) => {
    const fail = () => raise(new Error('broken'));
    await stage.start(async (ctx) => {
      await ctx.step('a', () => 'old');
      await ctx.sleep(1);
      await ctx.step('b', fail, { retry: { attempts: 2, initialDelay: 1 } }).catch(() => {});
      await stage.step(ctx, 'c');
      await ctx.signal('go');
    });
    await stage.begun('c');
    await stage.worker.stop();
    await stage.client.handle(stage.id).signal('go');
    const result = await deploy(stage, async (ctx) => {
      const a = await ctx.step('a', () => 'new', { timeout: '1s' });
      await ctx.sleep('1h');
      const b = await ctx
        .step('b', () => 'new', { retry: { attempts: 1 } })
        .catch((error) => error.attempts);
      await ctx.step('c', fail);
      await ctx.signal('go');
      return [a, b, await ctx.step('d', () => 'new')];
    });
    assert.deepEqual(result, ['old', 2, 'new']);
  });
});

const MISTAKES = {
  'two steps with one name': [
    (ctx) => ctx.step('first', () => 2),
    'DuplicateStep',
    'two steps have the name "first"',
  ],
  'a TypeError': [(ctx) => ctx.missing(), 'TypeError', 'is not a function'],
  'a ReferenceError': [
    () => raise(new ReferenceError('total is not defined')),
    'ReferenceError',
    'total is not defined',
  ],
  'a foreign await': [
    () => setTimeout(0),
    'ForeignAwait',
    'awaits something other than a call of ctx',
  ],
  'a result that cannot be stored': [
    () => ({ total: () => 1 }),
    'PayloadError',
    'the result of workflow "main" cannot be stored as JSON: its field "total" is a function',
  ],
  'a result that is too large': [
    () => 'x'.repeat(2 << 20),
    'PayloadError',
    'the result of workflow "main" has 2097202 bytes, and 2097152 fit',
  ],
  'an input that cannot be stored': [
    (ctx) => ctx.activity('ship', [new WeakSet()]),
    'PayloadError',
    'the input of activity "ship" cannot be stored',
  ],
  'a misspelt option of a step': [
    (ctx) => ctx.step('x', () => 1, { retries: 3 }),
    'TypeError',
    'ctx.step has no option "retries"; it has retry, timeout',
  ],
  'a misspelt option of a retry': [
    (ctx) => ctx.step('x', () => 1, { retry: { maxAttempts: 3 } }),
    'TypeError',
    'retry has no option "maxAttempts"',
  ],
  'a promise for a function': [
    (ctx) => ctx.step('x', Promise.resolve()),
    'TypeError',
    'step "x" needs a function',
  ],
  'a step without a name': [
    (ctx) => ctx.step(() => 1),
    'TypeError',
    'the name of a step must be a text',
  ],
  'a bad duration': [
    (ctx) => ctx.sleep('soon'),
    'TypeError',
    'the duration of ctx.sleep must be milliseconds, or text such as "30s" or "2 hours", but is \'soon\'',
  ],
  'a duration for options': [
    (ctx) => ctx.signal('go', '1h'),
    'TypeError',
    'ctx.signal takes an object with the options timeout',
  ],
  'an argument without an array': [
    (ctx) => ctx.activity('ship', 7),
    'TypeError',
    'the arguments of activity "ship" must be an array',
  ],
};

suite('mistakes in the code', (it) => {
  for (const [title, [mistake, type, message]] of Object.entries(MISTAKES)) {
    it(`${title} is named, and the run goes on with its results after a fix`, async (stage) => {
      await stage.client.start('main', { id: stage.id });
      await tryOnce(stage, (ctx) => stage.step(ctx, 'first').then(() => mistake(ctx)));
      await assertFault(stage, type, message);
      assert.equal(await deploy(stage, (ctx) => stage.step(ctx, 'first')), 'first');
      assert.deepEqual(stage.ran, ['first']);
    });
  }

  it('a foreign await beside a running step does not fail the run', async (stage) => {
    const code = async (ctx) => {
      const begun = gate();
      const slow = stage.step(ctx, 'slow', () =>
        Promise.resolve(begun.open()).then(() => setTimeout(10, 'slow')),
      );
      await begun;
      return Promise.all([slow, stage.step(ctx, 'next')]);
    };
    await stage.client.start('main', { id: stage.id });
    await tryOnce(stage, code);
    await assertFault(stage, 'ForeignAwait', 'awaits something other');
    assert.deepEqual(
      await deploy(stage, (ctx) => Promise.all([stage.step(ctx, 'slow'), stage.step(ctx, 'next')])),
      ['slow', 'next'],
    );
    assert.deepEqual(stage.ran, ['slow', 'next']);
  });

  it('of parallel steps with one name, none begins', async (stage) => {
    await assert.rejects(
      stage.run((ctx) => Promise.all([1, 2].map(() => stage.step(ctx, 'send')))),
      { name: 'WorkflowStuckError', message: /two steps have the name "send"/ },
    );
    assert.deepEqual(stage.ran, []);
  });

  it('a missing workflow is named to a caller that is no worker, and runs after a deployment', async (stage) => {
    const message = 'the worker has no workflow "main"; it has "a", "b"';
    stage.worker = await stage.serve(undefined, {
      workflows: ['a', 'b'].map((name) => workflow(name, async () => name)),
    });
    await assert.rejects(stage.client.run('main', { id: stage.id }), {
      name: 'WorkflowStuckError',
      message: new RegExp(message),
    });
    await assertFault(stage, 'UnknownWorkflow', message);
    assert.equal(await deploy(stage, async () => 'found'), 'found');
  });

  it('a fault after a task has timed out is named to a caller that is no worker', async (stage) => {
    await loseTask(stage, (ctx) => stage.step(ctx, 'long', untilAborted));
    await stage.serve(async () => raise(new TypeError('a typo')));
    await assert.rejects(stage.client.handle(stage.id).result(), {
      name: 'WorkflowStuckError',
      message: /a typo/,
    });
  });

  it('a command that the server refuses is named to the caller', async (stage) => {
    const code = (ctx) => stage.step(ctx, 'first').then(() => ctx.activity('x'.repeat(2000)));
    await assert.rejects(stage.run(code), {
      name: 'WorkflowStuckError',
      message: /activityType exceeds length limit/,
    });
    assert.deepEqual([stage.ran, await stage.outcomes()], [['first'], ['first 1 completed']]);
  });

  it('a long chain of promises is no foreign await', async (stage) => {
    const count = async (ctx) => {
      for (let turn = 0; turn < 1000; turn++) await turn;
      return ctx.sleep(1);
    };
    assert.equal(
      await stage.run((ctx) =>
        count(ctx)
          .then(() => count(ctx))
          .then(() => 'done'),
      ),
      'done',
    );
  });

  it('any other error fails the run', async (stage) => {
    await assert.rejects(
      stage.run(async () => raise(new RangeError('too many'))),
      (error) => error.status === 'failed' && error.cause.name === 'RangeError',
    );
  });
});

const withBadGetter = (error, name) =>
  Object.defineProperty(error, name, { get: () => raise(error) });

function revokedProxy() {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

const UNREADABLE = {
  'a message that throws': () => withBadGetter(new Error(), 'message'),
  'a cause that throws': () => withBadGetter(new Error(), 'cause'),
  'a TypeError whose name throws': () => withBadGetter(new TypeError(), 'name'),
  'a revoked proxy': revokedProxy,
};

suite('thrown values that cannot be read', (it) => {
  for (const [title, make] of Object.entries(UNREADABLE)) {
    it(`${title} fails only its step, activity or run`, async (stage) => {
      const fail = () => raise(make());
      const options = { retry: { attempts: 1 } };
      let messages;
      const code = async (ctx) => {
        const calls = [ctx.step('throws', fail, options), ctx.activity('fail', [], options)];
        await ctx.step('returns', () => ({ toJSON: fail }));
        messages = (await Promise.allSettled(calls)).map(({ reason }) => reason.message);
        fail();
      };
      await assert.rejects(stage.run(code, {}, { activities: { fail } }), {
        status: 'failed',
        message: /the thrown value cannot be read/,
      });
      for (const message of messages) assert.match(message, /the thrown value cannot be read/);
    });
  }
});
