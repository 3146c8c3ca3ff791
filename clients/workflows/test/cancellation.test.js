import assert from 'node:assert/strict';
import pLimit from 'p-limit';
import { CancelledError, workflow } from '../dist/index.js';
import { gate, raise, suite, until, untilAborted } from './support.js';

const CANCELLED = { name: 'WorkflowFailedError', status: 'cancelled' };
const range = (count) => Array.from({ length: count }, (_, index) => index);
const KEYS = [...'abcdefgh'];

/** The body of a step during which its run is cancelled, and which succeeds. */
const cancels = (stage) => () => stage.client.handle(stage.id).cancel();
const succeedsWhenAborted = (info) => untilAborted(info).catch(() => 'done');
const begunWith = (stage, word) => stage.ran.filter((name) => name.startsWith(word));

suite('cancellation', (it) => {
  it('it rejects what waits, and later calls work', async (stage) => {
    let names;
    const handle = await stage.start(async (ctx) => {
      const outcomes = await Promise.allSettled([
        ctx.sleep('1h'),
        ctx.signal('never', { timeout: '1h' }),
        ctx.activity('nobody'),
      ]);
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
    assert.deepEqual(
      [
        (await stage.events('timerCanceled')).length,
        (await stage.events('activityTaskCancelRequested')).length,
      ],
      [2, 1],
    );
    assert.deepEqual(await stage.events('workflowTaskFailed'), []);
  });

  it('it aborts running steps, and waits for all of them', async (stage) => {
    const tidied = gate();
    let reason;
    const slow = (info) =>
      untilAborted(info).catch((error) => tidied.then(() => raise((reason = error))));
    const handle = await stage.start((ctx) =>
      Promise.all([ctx.step('quick', untilAborted), stage.step(ctx, 'slow', slow)]),
    );
    await stage.begun('slow');
    await handle.cancel();
    await until(async () => (await stage.outcomes()).length > 0);
    tidied.open();
    await assert.rejects(handle.result(), CANCELLED);
    assert.ok(reason instanceof CancelledError);
    assert.deepEqual(await stage.outcomes(), ['quick 1 cancelled', 'slow 1 cancelled']);
  });

  for (const [title, before] of [
    ['', () => {}],
    [', also after a race', (ctx) => Promise.race([ctx.sleep(1), ctx.signal('loser')])],
  ]) {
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
    const loserEnded = () =>
      until(async () => (await stage.outcomes()).includes('loser 1 cancelled'));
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
    const handle = await stage.start((ctx) =>
      Promise.all(
        ['a', 'b', 'c'].map((name) =>
          stage.step(ctx, name, fail, { retry: { initialDelay: '1h' } }),
        ),
      ),
    );
    await stage.idle();
    await handle.cancel();
    await assert.rejects(handle.result(), CANCELLED);
    const commits = (await stage.markers())
      .filter(({ state }) => state === 'cancelled')
      .map(({ commit }) => commit);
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
    const code = (ctx) =>
      Promise.all([
        ctx.activity('one', [], { taskQueue }),
        ctx.sleep(duration),
        ctx.signal('never'),
      ]).catch(() => ctx.sleep(1).then(() => 'tidy'));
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

suite('cancellation of branches', (it) => {
  for (const join of ['all', 'allSettled']) {
    it(`under Promise.${join}, no branch goes on, and each cleans up`, async (stage) => {
      const branch = async (ctx, index) => {
        await stage.step(
          ctx,
          `prepare ${index}`,
          index === 4 ? cancels(stage) : succeedsWhenAborted,
        );
        try {
          await stage.step(ctx, `charge ${index}`);
        } finally {
          await ctx.sleep(1 + index * 20);
          await stage.step(ctx, `release ${index}`);
        }
      };
      const code = async (ctx) => {
        await Promise[join](range(5).map((index) => branch(ctx, index)));
        throw new CancelledError();
      };
      await assert.rejects(stage.run(code), CANCELLED);
      assert.deepEqual([begunWith(stage, 'charge'), begunWith(stage, 'release').length], [[], 5]);
      assert.deepEqual(await stage.warnings(), []);
    });
  }

  it('under Promise.any, the run ends as cancelled', async (stage) => {
    const handle = await stage.start((ctx) => Promise.any([ctx.signal('a'), ctx.signal('b')]));
    await handle.cancel();
    await assert.rejects(handle.result(), CANCELLED);
  });

  it('the loser of a race does not use up the cancellation', async (stage) => {
    const code = async (ctx) => {
      await Promise.race([stage.step(ctx, 'loser', untilAborted), ctx.sleep(1)]);
      await stage.step(ctx, 'pay', cancels(stage));
      await stage.step(ctx, 'ship');
    };
    await assert.rejects(stage.run(code), CANCELLED);
    assert.deepEqual(stage.ran, ['loser', 'pay']);
  });

  it('a catch knows of the steps and activities that succeed after the cancellation', async (stage) => {
    const end = gate();
    const car = () => cancels(stage)().then(() => end);
    const code = async (ctx) => {
      const booked = [];
      try {
        await Promise.all([
          ctx.sleep('1h'),
          ctx.step('hotel', succeedsWhenAborted).then(() => booked.push('hotel')),
          ctx.activity('car').then(() => booked.push('car')),
        ]);
      } catch {
        for (const name of [...booked]) await stage.step(ctx, `undo ${name}`);
      }
    };
    const handle = await stage.start(code, {}, { activities: { car } });
    await until(async () => (await stage.outcomes()).includes('hotel 1 completed'));
    end.open();
    await handle.result();
    assert.deepEqual(stage.ran, ['undo hotel', 'undo car']);
  });

  it('clean-up may use the function and the loop that the work has used', async (stage) => {
    const request = async (ctx, name, body) => {
      await stage.step(ctx, `log in to ${name}`, body);
      await stage.step(ctx, name);
    };
    const code = async (ctx) => {
      for (const index of range(3)) {
        try {
          await request(ctx, `book ${index}`, index === 1 ? cancels(stage) : undefined);
        } finally {
          await request(ctx, `release ${index}`);
        }
      }
    };
    await assert.rejects(stage.run(code), CANCELLED);
    assert.deepEqual(begunWith(stage, 'book'), ['book 0']);
    assert.deepEqual(begunWith(stage, 'release'), ['release 0', 'release 1']);
  });

  it('clean-up may be a callback, or use a helper that awaits before its call', async (stage) => {
    async function request(ctx, name, body) {
      await Promise.resolve();
      await stage.step(ctx, name, body);
    }
    const code = async (ctx) => {
      const log = async (error) => {
        await stage.step(ctx, 'log');
        throw error;
      };
      await stage.step(ctx, 'prepare', cancels(stage));
      await stage.step(ctx, 'book').catch(log);
    };
    const other = async (ctx) => {
      try {
        await request(ctx, 'hold', untilAborted);
      } finally {
        await request(ctx, 'release');
      }
    };
    await assert.rejects(
      stage.run((ctx) => Promise.all([code(ctx), other(ctx)])),
      CANCELLED,
    );
    assert.deepEqual(stage.ran.toSorted(), ['hold', 'log', 'prepare', 'release']);
  });

  it('a function that waits for a promise of its own ends, with a warning', async (stage) => {
    const handle = await stage.start((ctx) => new Promise((resolve) => ctx.on('go', resolve)));
    await handle.cancel();
    await assert.rejects(handle.result(), CANCELLED);
    assert.match((await stage.warnings()).join(), /^stranded: .*wait with ctx.until$/);
  });
});

/** Each calls `work` for all items, and swallows its errors. */
const LOOPS = {
  async 'a loop'(items, work) {
    for (const item of items) {
      try {
        await work(item);
      } catch {
        continue;
      }
    }
  },
  async 'a loop with .catch'(items, work) {
    for (const item of items) await work(item).catch(() => {});
  },
  async batches(items, work) {
    for (let at = 0; at < items.length; at += 2) {
      await Promise.allSettled(items.slice(at, at + 2).map(work));
    }
  },
  async 'p-limit'(items, work) {
    const limit = pLimit(2);
    await Promise.allSettled(items.map((item) => limit(() => work(item))));
  },
  async 'a pool of loops'(items, work) {
    const queue = [...items];
    const loops = range(2).map(async () => {
      while (queue.length > 0) await work(queue.shift()).catch(() => {});
    });
    await Promise.all(loops);
  },
};

suite('code that swallows the cancellation', (it) => {
  for (const [title, loop] of Object.entries(LOOPS)) {
    for (const trigger of ['load a', 'load c', 'send c']) {
      it(`${title} begins nothing after "${trigger}", and the clean-up works`, async (stage) => {
        const late = [];
        const sent = gate();
        const code = async (ctx) => {
          const body = (name) => () => {
            if (ctx.isCancelled) late.push(name);
            if (name === trigger) return cancels(stage)().then(sent.open);
            // Another lane must not finish all items before the cancellation arrives.
            return name === 'load f' && sent;
          };
          await loop(KEYS, async (key) => {
            await ctx.step(`load ${key}`, body(`load ${key}`));
            await ctx.step(`send ${key}`, body(`send ${key}`));
          });
          await ctx.sleep(1);
          return ctx.step('release', () => 'released');
        };
        assert.deepEqual([await stage.run(code), late], ['released', []]);
        assert.match((await stage.warnings()).join(), /^repeated-work: /);
      });
    }
  }

  it('a run that goes on in a straight line and completes is reported', async (stage) => {
    const handle = await stage.start(async (ctx) => {
      await ctx.signal('optional').catch(() => {});
      await stage.step(ctx, 'charge');
    });
    await handle.cancel();
    await handle.result();
    assert.match((await stage.warnings()).join(), /step "charge" counted as clean-up/);
  });

  it('a strict workflow makes no call outside a shield', async (stage) => {
    const code = async (ctx) => {
      await ctx.signal('never').catch(() => {});
      await stage.step(ctx, 'bare').catch(() => {});
      await ctx.shield(() => stage.step(ctx, 'shielded'));
      await stage.step(ctx, 'after');
    };
    const workflows = [workflow('main', code, { cancellation: 'strict' })];
    const handle = await stage.start(undefined, {}, { workflows });
    await handle.cancel();
    await assert.rejects(handle.result(), CANCELLED);
    assert.deepEqual(stage.ran, ['shielded']);
    assert.match((await stage.warnings()).join(), /^unshielded-calls: .*"bare", which did not run/);
  });

  it('a replay goes by the recorded verdicts, though the workflow is strict now', async (stage) => {
    const code = async (ctx) => {
      await ctx.signal('never').catch(() => {});
      return [await stage.step(ctx, 'undo'), await ctx.signal('confirm')];
    };
    await (await stage.start(code)).cancel();
    await stage.begun('undo');
    await stage.worker.stop();
    await stage.serve(undefined, {
      workflows: [workflow('main', code, { cancellation: 'strict' })],
    });
    const handle = stage.client.handle(stage.id);
    await handle.signal('confirm', 'yes');
    assert.deepEqual(await handle.result(), ['undo', 'yes']);
  });
});

suite('shields', (it) => {
  it('a compensation goes on through a cancellation, and the call after it is rejected', async (stage) => {
    const code = async (ctx) => {
      await ctx.shield(async () => {
        await stage.step(ctx, 'undo hotel', cancels(stage));
        await ctx.sleep(1);
        await stage.step(ctx, 'undo flight');
      });
      await stage.step(ctx, 'book again');
    };
    await assert.rejects(stage.run(code), CANCELLED);
    assert.deepEqual(stage.ran, ['undo hotel', 'undo flight']);
  });

  it('it protects only its own branch, and the run waits for it', async (stage) => {
    const handle = await stage.start((ctx) =>
      Promise.all([
        ctx.shield(() => ctx.signal('go').then(() => stage.step(ctx, 'shielded'))),
        ctx.sleep('1h').then(() => stage.step(ctx, 'bare')),
      ]),
    );
    await stage.idle();
    await handle.cancel();
    await stage.event('timerCanceled');
    await handle.signal('go');
    await assert.rejects(handle.result(), CANCELLED);
    assert.deepEqual(stage.ran, ['shielded']);
  });
});
