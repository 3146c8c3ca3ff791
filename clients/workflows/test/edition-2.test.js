// The rules in which edition 2 differs (docs/reference/small-sdk.md#the-rules).

import assert from 'node:assert/strict';
import { CancelledError, NonRetryableError, workflow } from '../dist/index.js';
import { gate, launch, raise, suiteIn, until, untilAborted } from './support.js';

const cancel = (stage) => stage.client.handle(stage.id).cancel();
/** The body of a step during which its run is cancelled. */
const cancelled = (stage) => (info) => Promise.all([untilAborted(info), cancel(stage)]);
const kinds = async (stage) => (await stage.warnings()).map((it) => it.split(':')[0]);

suiteIn([2], 'a cancellation', (it) => {
  it('stops the calls after a swallowed error, whatever their names', async (stage) => {
    const code = async (ctx) => {
      await stage.step(ctx, 'optional', cancelled(stage)).catch(() => {});
      await stage.step(ctx, 'undo and refund').catch(() => {});
      await ctx.shield(() => stage.step(ctx, 'release'));
      await stage.step(ctx, 'charge');
    };
    await assert.rejects(stage.run(code), { status: 'cancelled' });
    assert.deepEqual(stage.ran, ['optional', 'release']);
  });

  it('reaches the catch only when the other stopped work has ended', async (stage) => {
    const code = async (ctx) => {
      const booked = [];
      const book = async (name, body) => booked.push(await stage.step(ctx, name, body));
      const deaf = (info) => untilAborted(info).catch(() => 'hotel');
      try {
        await Promise.all([book('flight', cancelled(stage)), book('hotel', deaf), ctx.sleep('1h')]);
      } catch (error) {
        return [error.name, ...booked];
      }
    };
    assert.deepEqual(await stage.run(code), ['CancelledError', 'hotel']);
  });

  it('is not claimed by a CancelledError of the code itself', async (stage) => {
    await assert.rejects(
      stage.run(async () => raise(new CancelledError())),
      { status: 'failed' },
    );
  });

  it('leaves the globals as they are', async (stage) => {
    const program = launch(stage, 'globals.js');
    assert.deepEqual([await program.exited, program.stdout], [1, 'survived\n'], program.stderr);
    assert.match(program.stderr, /of the application/);
  });
});

suiteIn([2], "a handler's error", (it) => {
  const declined = () => raise(new NonRetryableError('declined'));

  it('stops the function, and reaches its catch', async (stage) => {
    const code = async (ctx) => {
      ctx.on('pay', () => stage.step(ctx, 'pay', declined));
      try {
        await stage.step(ctx, 'hold', () => stage.signal('pay'));
        await ctx.sleep('1h');
      } catch (error) {
        await ctx.shield(() => stage.step(ctx, `release after ${error.step}`));
        throw error;
      }
    };
    await assert.rejects(stage.run(code), { status: 'failed', message: /declined/ });
    assert.equal(stage.ran.at(-1), 'release after pay');
  });

  it('fails a run whose function returns before any call could reject', async (stage) => {
    const code = async (ctx) => {
      ctx.on('pay', declined);
      void ctx.sleep('1h');
      return ctx.shield(() => stage.step(ctx, 'last', () => stage.signal('pay')));
    };
    await assert.rejects(stage.run(code), { status: 'failed', message: /declined/ });
  });

  it('lets a function that catches it complete', async (stage) => {
    const handle = await stage.start(async (ctx) => {
      ctx.on('pay', declined);
      return ctx.sleep('1h').catch((error) => error.message);
    });
    await handle.signal('pay');
    assert.equal(await handle.result(), 'declined');
  });
});

suiteIn([2], 'waits for signals', (it) => {
  const COMBINATIONS = {
    'Promise.race': (ctx) => Promise.race([ctx.signal('a'), ctx.signal('b')]),
    'Promise.race with a sleep': (ctx) => Promise.race([ctx.signal('a'), ctx.sleep('1h')]),
    'Promise.any': (ctx) => Promise.any([ctx.signal('a').then(String), ctx.select(['b'])]),
  };
  for (const [title, code] of Object.entries(COMBINATIONS)) {
    it(`${title} leaves the run stuck, and keeps its signal for the fix`, async (stage) => {
      const handle = await stage.client.start('main', { id: stage.id });
      await handle.signal('a', 1);
      const worker = await stage.serve(code);
      await assert.rejects(handle.result(), { name: 'WorkflowStuckError', message: /ctx.select/ });
      await worker.stop();
      await stage.serve((ctx) => ctx.select(['a', 'b']));
      await until(async () => (await handle.status()).status === 'completed');
      assert.deepEqual(await handle.result(), { name: 'a', value: 1 });
    });
  }

  it('Promise.all gives each wait its signal, in order', async (stage) => {
    const handle = await stage.start((ctx) =>
      Promise.all(['a', 'b', 'a'].map((it) => ctx.signal(it))),
    );
    for (const [index, name] of ['b', 'a', 'a'].entries()) await handle.signal(name, index);
    assert.deepEqual([await handle.result(), await stage.warnings()], [[1, 0, 2], []]);
  });

  it('Promise.all also takes one wait, a caught error, a shield and a race', async (stage) => {
    const failing = (ctx) => ctx.step('fail', () => raise(new NonRetryableError('no')));
    const partners = [
      () => [],
      (ctx) => [failing(ctx).catch(() => {})],
      (ctx) => [ctx.shield(() => ctx.sleep(1))],
      (ctx) => [ctx.race([() => ctx.sleep(1)])],
    ];
    await stage.serve((ctx, index) => Promise.all([ctx.signal('go'), ...partners[index](ctx)]));
    for (const index of partners.keys()) {
      const handle = await stage.client.start('main', { id: stage.id, args: [index] });
      await stage.idle();
      await handle.signal('go', index);
      assert.equal((await handle.result())[0], index);
    }
  });

  it('a wait that nothing awaits, or whose Promise.all has failed, takes none', async (stage) => {
    const code = async (ctx) => {
      ctx.signal('a');
      const failing = ctx.step('fail', () => raise(new NonRetryableError('no')));
      await Promise.all([ctx.signal('a'), failing]).catch(() => {});
      await ctx.step('send', () => stage.signal('a', 'kept'));
      return ctx.signal('a');
    };
    assert.deepEqual([await stage.run(code), await stage.warnings()], ['kept', []]);
  });

  it('a wait that competes with the loser of a Promise.race is reported', async (stage) => {
    const handle = await stage.start(async (ctx) => {
      await Promise.race([(async () => await ctx.signal('a'))(), ctx.sleep(1)]);
      return ctx.signal('a', { timeout: 1 });
    });
    await handle.result();
    assert.deepEqual(await kinds(stage), ['competing-waits']);
  });

  it('a backlog that no continue-as-new could carry is worked off first', async (stage) => {
    const handle = await stage.client.start('main', { id: stage.id });
    for (let sent = 0; sent < 12; sent++) await handle.signal('item', 'x'.repeat(400_000));
    await stage.serve(async (ctx, read = 0) => {
      for (; read < 12; read++) {
        if (ctx.shouldContinueAsNew) return ctx.continueAsNew(read);
        await ctx.signal('item');
        await ctx.step('work', () => {});
      }
      return [read, ctx.runId === handle.runId];
    });
    assert.deepEqual(await handle.result(), [12, false]);
  });
});

suiteIn([2], 'steps and values', (it) => {
  it('a name may repeat, and each step has its own key', async (stage) => {
    const keys = await stage.run(async (ctx) => {
      const key = () => ctx.step('send', ({ idempotencyKey }) => idempotencyKey);
      return [await key(), ...(await Promise.all([key(), key()])), await ctx.sleep(1).then(key)];
    });
    assert.equal(new Set(keys).size, 4);
  });

  it('a key survives resets, also if the fix adds a step before it', async (stage) => {
    const keys = [];
    const charge = ({ idempotencyKey }) => raise(new NonRetryableError(keys.push(idempotencyKey)));
    const handle = await stage.start(async (ctx) => {
      if (keys.length > 0 && !ctx.isCancelled) await ctx.sleep(1);
      await ctx.step('charge', charge);
    });
    for (const requestId of ['first', 'second']) {
      await assert.rejects(handle.result(), { status: 'failed' });
      const advice = JSON.stringify(await stage.http('/why'));
      assert.deepEqual(advice.match(/Then continue|new idempotency key/g), ['Then continue']);
      await stage.http('/reset', { workflowTaskFinishEventId: 4, reason: 'a fix', requestId });
      await until(async () => (await handle.status()).status === 'failed');
    }
    await stage.worker.run('main', { id: stage.id }).catch(() => {});
    assert.deepEqual(
      keys.map((key) => key === keys[0]),
      [true, true, true, false],
    );
  });

  it('parallel branches whose keys depend on timing are reported', async (stage) => {
    await stage.run((ctx) => {
      const branch = async () => {
        await ctx.step('look up', ({ idempotencyKey }) => idempotencyKey);
        await ctx.step('charge', ({ idempotencyKey }) => idempotencyKey);
      };
      return Promise.all([branch(), branch()]);
    });
    assert.match((await stage.warnings()).join('|'), /^shared-name: [^|]*step "charge"[^|]*$/);
  });

  it('a time as a number is no duration', async (stage) => {
    const code = (ctx) => ctx.sleep(ctx.now() + 500);
    await assert.rejects(stage.run(code), { name: 'WorkflowStuckError', message: /pass a Date/ });
  });

  it('a Date stays a Date, wherever it goes', async (stage) => {
    const value = { at: new Date(5), all: [undefined, new Map([[new Date(6), undefined]])] };
    const code = async (ctx, input, role) => {
      if (role === 'child') return input;
      ctx.query('echo', (argument) => argument);
      if (!role) return ctx.continueAsNew(input, 'parent');
      return [
        input,
        await ctx.step('copy', () => input),
        await ctx.step('date', () => input.at),
        await ctx.signal('value'),
        await ctx.activity('echo', [input]),
        await ctx.child('main', { args: [input, 'child'] }),
      ];
    };
    const handle = await stage.start(code, { args: [value] }, { activities: { echo: (it) => it } });
    await handle.signal('value', value);
    assert.deepEqual(await handle.result(), [value, value, value.at, value, value, value]);
    assert.deepEqual(await handle.query('echo', value), value);
  });

  it('edition 1 gets the text of a Date from the same caller', async (stage) => {
    const workflows = [
      workflow('old', async (ctx, at) => [typeof at, new Date(0)], { edition: 1 }),
    ];
    await stage.serve(undefined, { workflows });
    const result = await stage.client.run('old', { args: [new Date(0)] });
    assert.deepEqual(result, ['string', '1970-01-01T00:00:00.000Z']);
  });
});

suiteIn([1, 2], 'a deployment of the other edition', (it) => {
  it('changes only the runs that begin later', async (stage) => {
    const [first, other] = [stage.edition, 3 - stage.edition];
    const code = async (ctx, editions = []) => {
      if (editions.length > 0) return [...editions, ctx.edition];
      await ctx.signal('go');
      return ctx.continueAsNew([ctx.edition]);
    };
    const handle = stage.client.handle(stage.id);
    await stage.start(code);
    await stage.idle();
    await stage.worker.stop();
    await stage.serve(code, { edition: other });
    await handle.signal('go');
    assert.deepEqual(await handle.result(), [first, other]);
  });
});

// Bun's test runner takes each unhandled rejection before any listener, and fails the test.
if (!process.versions.bun) {
  suiteIn([1, 2], 'a branch that fails in the last turn', (it) => {
    it('is reported in the history', async (stage) => {
      await stage.run(async (ctx) => {
        await stage.step(ctx, 'first');
        void Promise.reject(new Error('sold out'));
      });
      assert.match((await stage.warnings()).join(), /^unhandled-error: [^,]*sold out$/);
    });
  });
}

suiteIn([2], 'the end of a run', (it) => {
  it('reports a failed step that nothing has awaited or caught', async (stage) => {
    await stage.run(async (ctx) => {
      const fail = (name) => ctx.step(name, () => raise(new NonRetryableError(name)));
      const [, later] = [fail('dropped'), fail('awaited'), fail('caught').catch(() => {})];
      await ctx.sleep(50);
      await Promise.allSettled([later]);
    });
    assert.match((await stage.warnings()).join(), /^unhandled-error: [^,]*"dropped"[^,]*$/);
  });

  it('waits for work that nothing awaits, and aborts the loser of a Promise.race', async (stage) => {
    const end = gate();
    const handle = await stage.start(async (ctx) => {
      void stage.step(ctx, 'dropped', () => end);
      return Promise.race([stage.step(ctx, 'loser', untilAborted), stage.step(ctx, 'winner')]);
    });
    await until(async () => (await stage.outcomes()).includes('winner 1 completed'));
    end.open();
    assert.equal(await handle.result(), 'winner');
    assert.deepEqual(await stage.outcomes(), ['winner 1 completed', 'dropped 1 completed']);
    assert.deepEqual(await kinds(stage), ['unfinished-calls']);
  });
});
