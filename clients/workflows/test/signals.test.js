import assert from 'node:assert/strict';
import { raise, suite, untilAborted } from './support.js';

/** Starts a run, and sends it these signals before there is a worker. */
async function withBacklog(stage, signals, code) {
  const handle = await stage.client.start('main', { id: stage.id });
  for (const signal of signals) await handle.signal(...signal);
  await stage.serve(code);
  return handle;
}

const WAITS = {
  'bare waits': (ctx, name) => ctx.signal(name),
  'waits with timeouts': (ctx, name) => ctx.signal(name, { timeout: '1h' }),
  'mapped waits': (ctx, name) => ctx.signal(name).then((value) => ({ value })),
};
const inBranch = async (ctx, name) => await ctx.signal(name);

function cart(stage, wait) {
  return async (ctx) => {
    for (;;) {
      const winner = await Promise.race([wait(ctx, 'checkout'), wait(ctx, 'add')]);
      const item = winner.value ?? winner;
      await stage.step(ctx, item);
      if (item === 'pay') return ctx.sleep(1);
    }
  };
}

suite('races between signals', (it) => {
  for (const [title, wait] of Object.entries({ ...WAITS, 'waits in branches': inBranch })) {
    it(`with ${title}, the next race gets the signal`, async (stage) => {
      const handle = await stage.start(cart(stage, wait));
      await handle.signal('add', 'book');
      await stage.idle();
      await handle.signal('checkout', 'pay');
      await handle.result();
      assert.deepEqual([stage.ran, await stage.warnings()], [['book', 'pay'], []]);
    });
  }

  for (const [title, wait] of Object.entries(WAITS)) {
    it(`with ${title}, signals between two races are kept in order`, async (stage) => {
      const signals = [
        ['add', 'book'],
        ['add', 'pen'],
        ['checkout', 'pay'],
      ];
      await (await withBacklog(stage, signals, cart(stage, wait))).result();
      assert.deepEqual([stage.ran, await stage.warnings()], [['book', 'pen', 'pay'], []]);
    });
  }

  it('a signal that only a losing branch gets is reported once', async (stage) => {
    const signals = [
      ['add', 'book'],
      ['checkout', 'pay'],
    ];
    const handle = await withBacklog(stage, signals, cart(stage, inBranch));
    await stage.idle();
    await handle.signal('checkout', 'pay');
    await handle.result();
    assert.match((await stage.warnings()).join(), /^lost-signal: signal "checkout" has gone to/);
    assert.equal(stage.errors.length, 1);
  });

  it('a signal without a value is reported once if it looks like a timeout', async (stage) => {
    const signals = [['begin'], ['approve'], ['approve']];
    const handle = await withBacklog(stage, signals, async (ctx) => {
      await ctx.signal('begin');
      await ctx.signal('approve', { timeout: '1h' });
      return ctx.signal('approve', { timeout: '1h' });
    });
    assert.equal(await handle.result(), undefined);
    assert.match((await stage.warnings()).join(), /^empty-signal: signal "approve" has come/);
    assert.equal(stage.errors.length, 1);
  });

  it('the loser of a race with a shared resolve leaves its signal to the next', async (stage) => {
    const handle = await withBacklog(
      stage,
      [
        ['a', 1],
        ['b', 2],
      ],
      async (ctx) => {
        const next = () =>
          new Promise((resolve, reject) => {
            for (const name of ['a', 'b']) ctx.signal(name).then(resolve, reject);
          });
        const first = await next();
        await ctx.sleep(1);
        return [first, await next()];
      },
    );
    assert.deepEqual([await handle.result(), await stage.warnings()], [[1, 2], []]);
  });

  const hiddenRaces = {
    'with callbacks': (a, b) =>
      new Promise((resolve, reject) => {
        for (const wait of [a, b]) wait.then((value) => resolve(value), reject);
      }),
    'with a callback and a resolve': (a, b) =>
      new Promise((resolve, reject) => {
        a.then(() => resolve(), reject);
        b.then(resolve, reject);
      }),
    'with Promise.all': (a, b, ctx) => Promise.race([a, Promise.all([b, ctx.signal('c')])]),
  };
  for (const [title, race] of Object.entries(hiddenRaces)) {
    it(`the loser of a race ${title} takes no signal in silence`, async (stage) => {
      const handle = await withBacklog(stage, [['a'], ['b']], async (ctx) => {
        await race(ctx.signal('a'), ctx.signal('b'), ctx);
        await ctx.sleep(1);
        await ctx.signal('b', { timeout: 1 });
      });
      await handle.result();
      assert.match((await stage.warnings()).join(), /^lost-signal: signal "b"/);
    });

    it(`a later wait comes before the loser of a race ${title}`, async (stage) => {
      const handle = await withBacklog(stage, [['a'], ['b', 7]], async (ctx) => {
        await race(ctx.signal('a'), ctx.signal('b'), ctx);
        return ctx.signal('b');
      });
      assert.deepEqual([await handle.result(), await stage.warnings()], [7, []]);
    });
  }

  it('a loser that is awaited again gets a signal that came before its timeout', async (stage) => {
    const handle = await withBacklog(stage, [['first'], ['approve', 'yes']], async (ctx) => {
      const approval = ctx.signal('approve', { timeout: 1 });
      await Promise.race([approval, ctx.signal('first')]);
      await ctx.sleep(50);
      return approval;
    });
    assert.equal(await handle.result(), 'yes');
  });

  it('a loser whose finally has an effect gets its signal', async (stage) => {
    const handle = await withBacklog(stage, [['first'], ['stop']], async (ctx) => {
      let isStopped = false;
      const stop = ctx.signal('stop').finally(() => (isStopped = true));
      await Promise.race([stop, ctx.signal('first')]);
      await ctx.sleep(1);
      return isStopped;
    });
    assert.equal(await handle.result(), true);
  });

  it('a loser whose callback has an effect gets its signal, and no other wait does', async (stage) => {
    const handle = await withBacklog(stage, [['first'], ['add', 5]], async (ctx) => {
      let total = 0;
      await Promise.race([ctx.signal('add').then((it) => (total += it)), ctx.signal('first')]);
      await ctx.sleep(1);
      return [total, await ctx.signal('add', { timeout: 1 })];
    });
    assert.deepEqual(await handle.result(), [5, null]);
  });
});

suite('handlers, conditions and queries', (it) => {
  it('handlers get earlier signals in order, with all their values, until they are removed', async (stage) => {
    const signals = [['b', 1, 2], ['a'], ['b', 3], ['stop'], ['b', 4]];
    const handle = await withBacklog(stage, signals, async (ctx) => {
      await ctx.sleep(1);
      const seen = [];
      ctx.on('a', (...values) => seen.push(['a', ...values]));
      const remove = ctx.on('b', (...values) => seen.push(['b', ...values]));
      await ctx.signal('stop');
      remove();
      return [seen, await ctx.signal('b')];
    });
    assert.deepEqual(await handle.result(), [[['b', 1, 2], ['a'], ['b', 3]], 4]);
  });

  it('a batch pauses, says so, and resumes', async (stage) => {
    const handle = await stage.start(async (ctx) => {
      const state = { done: 0, isPaused: false };
      ctx.on('pause', (isPaused) => (state.isPaused = isPaused));
      ctx.query('state', (field) => state[field]);
      await ctx.step('first', () => stage.signal('pause', true));
      await ctx.sleep(1);
      const isEarly = await ctx.until(() => !state.isPaused, { timeout: 1 });
      state.done = await stage.step(ctx, 'second', () => 2);
      return [isEarly, await ctx.until(() => !state.isPaused, { timeout: '1h' })];
    });
    await stage.begun('second');
    assert.equal(await handle.query('state', 'isPaused'), true);
    await handle.signal('pause', false);
    assert.deepEqual(await handle.result(), [false, true]);
    assert.equal(await handle.query('state', 'done'), 2);
  });

  it('the run waits for the steps of a handler', async (stage) => {
    const handle = await withBacklog(stage, [['order'], ['stop']], async (ctx) => {
      ctx.on('order', async () => {
        await stage.step(ctx, 'pack');
        await stage.step(ctx, 'ship');
      });
      await ctx.signal('stop');
    });
    await handle.result();
    assert.deepEqual([stage.ran, await stage.warnings()], [['pack', 'ship'], []]);
  });

  it('an error of a handler fails the run', async (stage) => {
    const handle = await withBacklog(stage, [['order']], async (ctx) => {
      ctx.on('order', () => raise(new Error('sold out')));
      await ctx.until(() => false);
    });
    await assert.rejects(handle.result(), { status: 'failed', message: /sold out/ });
  });

  it('a query cannot make a call, and the run does not suffer', async (stage) => {
    const handle = await stage.start((ctx) => {
      ctx.query('bad', () => stage.step(ctx, 'hidden'));
      return ctx.signal('go');
    });
    await assert.rejects(handle.query('bad'), /must not call ctx\.step/);
    await handle.signal('go', 'done');
    assert.deepEqual([await handle.result(), stage.ran], ['done', []]);
  });

  it('a call in a condition is named', async (stage) => {
    await assert.rejects(
      stage.run((ctx) => ctx.until(() => ctx.patched('new rule'))),
      { name: 'WorkflowStuckError', message: /a condition must not call ctx\.patched/ },
    );
  });

  it('an async condition is a mistake', async (stage) => {
    await assert.rejects(
      stage.run((ctx) => ctx.until(async () => false)),
      { name: 'WorkflowStuckError', message: /condition of ctx.until is async/ },
    );
  });

  it('a loop that never waits leaves only its run stuck', async (stage) => {
    const code = async (ctx) => {
      for (;;) await ctx.until(() => true);
    };
    await assert.rejects(stage.run(code, { taskTimeout: '2m' }), {
      name: 'WorkflowStuckError',
      message: /endless loop/,
    });
  });
});

suite('what a run leaves undone', (it) => {
  it('unread signals are named while it waits, and when it ends', async (stage) => {
    const handle = await withBacklog(stage, [['aprove'], ['aprove']], (ctx) =>
      ctx.signal('approve'),
    );
    const { currentDetails } = await handle.query('__temporal_workflow_metadata');
    assert.equal(currentDetails, 'Unread signals: "aprove" (2)');
    await handle.signal('approve');
    await handle.result();
    assert.deepEqual(await stage.warnings(), [
      'unread-signals: the run has ended with unread signals: "aprove" (2)',
    ]);
    assert.match(stage.errors.join(), /unread signals/);
  });

  it('the step of a forgotten branch is named, but not the loser of a race', async (stage) => {
    await stage.run(async (ctx) => {
      void (async () => await ctx.step('notify', untilAborted))();
      await Promise.race([ctx.step('loser', untilAborted), ctx.step('winner', () => 1)]);
    });
    assert.match((await stage.warnings()).join(), /^unfinished-calls: .* for step "notify"; await/);
    assert.match(stage.errors.join(), /step "notify"/);
  });

  it('a handler that still waits is reported', async (stage) => {
    const handle = await withBacklog(stage, [['remind'], ['stop']], async (ctx) => {
      ctx.on('remind', () => ctx.sleep('1h'));
      await ctx.signal('stop');
    });
    await handle.result();
    assert.match((await stage.warnings()).join(), /^unfinished-handlers: /);
  });
});
