// The workflows of the recorded histories, each with what happens to its run. A scene never changes once its history is recorded.

import { NonRetryableError } from '../../dist/index.js';
import { gate, raise, until, untilAborted } from '../stage.js';

const once = { retry: { attempts: 1 } };
const errorOf = (promise) => promise.catch((error) => `${error.name}: ${error.message}`);
const hasState = (stage, state) => until(async () => (await stage.states()).includes(state));

export const activities = {
  add: (a, b) => a + b,
  refuse: () => raise(new NonRetryableError('refused')),
  hang: () => new Promise(() => {}),
};

export const scenes = {
  values: {
    args: [7, 'é'],
    async code(stage, ctx, ...args) {
      const json = await stage.step(ctx, 'json', () => ({ args, at: new Date(0) }));
      const bytes = await stage.step(ctx, 'bytes', () => Buffer.from([0, 255]));
      const nothing = await stage.step(ctx, 'nothing "注文"', () => {});
      return [args, json, bytes.toString('hex'), typeof nothing];
    },
  },

  retries: {
    async code(stage, ctx) {
      const retry = { attempts: Infinity, initialDelay: 10 };
      return [
        await stage.step(
          ctx,
          'flaky',
          ({ attempt }) => (attempt < 3 ? raise(new Error('again')) : attempt),
          { retry },
        ),
        await errorOf(
          stage.step(ctx, 'broken', () => raise(new RangeError('never')), {
            retry: { ...retry, attempts: 2 },
          }),
        ),
        await errorOf(stage.step(ctx, 'refused', activities.refuse)),
        await errorOf(stage.step(ctx, 'late', untilAborted, { timeout: 10, ...once })),
        await errorOf(stage.step(ctx, 'unstorable', () => 1n)),
        await stage.step(
          ctx,
          `long name ${'😀'.repeat(150)}`,
          ({ attempt }) => (attempt < 2 ? raise(new Error('again')) : attempt),
          { retry },
        ),
      ];
    },
  },

  failure: {
    code: (stage, ctx) => stage.step(ctx, 'charge', activities.refuse),
  },

  parallel: {
    async code(stage, ctx) {
      const order = [];
      const turns = { a: gate(), b: gate(), c: Promise.resolve() };
      const branch = async (name, next) => {
        order.push(await stage.step(ctx, name, () => turns[name].then(() => name)));
        await stage.step(ctx, `${name} is number ${order.length}`, () => turns[next]?.open());
      };
      await Promise.all([branch('a', 'b'), branch('b'), branch('c', 'a')]);
      void stage.step(ctx, 'unawaited');
      return [
        order,
        await Promise.race([stage.step(ctx, 'loser', untilAborted), stage.step(ctx, 'winner')]),
      ];
    },
  },

  'long-step': {
    async code(stage, ctx) {
      const long = stage.step(ctx, 'long', () => hasState(stage, 'long 1 running'));
      return [await Promise.race([long, ctx.sleep(100).then(() => 'timer')]), await long];
    },
  },

  waits: {
    async code(stage, ctx) {
      await ctx.sleep(10);
      const missed = await ctx.signal('approve', { timeout: 10 });
      await stage.step(ctx, 'ask');
      const answers = [
        await ctx.signal('approve', { timeout: '1h' }),
        await ctx.signal('early'),
        await ctx.signal('early'),
      ];
      await stage.step(ctx, 'thank');
      return [typeof missed, answers];
    },
    async play(stage, handle) {
      await handle.signal('early', 1);
      await stage.begun('ask');
      await stage.idle();
      await handle.signal('approve', true);
      await stage.idle();
      await handle.signal('early', 2);
    },
  },

  activities: {
    code: (stage, ctx) =>
      Promise.all([
        ctx.activity('add', [3, 4]),
        errorOf(ctx.activity('refuse')),
        errorOf(ctx.activity('hang', [], { timeout: 200, ...once })),
      ]),
  },

  cancellation: {
    async code(stage, ctx) {
      const outcomes = await Promise.allSettled([
        stage.step(ctx, 'aborted', untilAborted),
        stage.step(ctx, 'succeeds', (info) => untilAborted(info).catch(() => 'paid')),
        stage.step(ctx, 'waits', () => raise(new Error('again')), {
          retry: { initialDelay: '1h' },
        }),
        ctx.sleep('1h'),
        ctx.activity('add', [], { taskQueue: 'nobody' }),
      ]);
      await stage.step(ctx, `undo ${outcomes.map(({ value, reason }) => value ?? reason.name)}`);
      throw outcomes[0].reason;
    },
    play: (stage, handle) => hasState(stage, 'waits 1 failed').then(() => handle.cancel()),
  },

  'late-cancellation': {
    async code(stage, ctx) {
      await Promise.race([ctx.sleep(1), ctx.signal('loser')]);
      const paid = await stage.step(ctx, 'pay', (info) => untilAborted(info).catch(() => 'paid'));
      return [paid, await errorOf(stage.step(ctx, 'ship')), await stage.step(ctx, 'undo')];
    },
    play: (stage, handle) => stage.begun('pay').then(() => handle.cancel()),
  },

  'cancelled-branches': {
    async code(stage, ctx) {
      const branch = async (name) => {
        await stage.step(ctx, `prepare ${name}`, (info) => untilAborted(info).catch(() => name));
        await stage.step(ctx, `charge ${name}`).finally(() => stage.step(ctx, `release ${name}`));
      };
      const shielded = ctx.shield(() => ctx.signal('go').then(() => stage.step(ctx, 'shielded')));
      const child = ctx.child('main', { taskQueue: 'nobody', id: stage.id });
      return Promise.all(
        [branch('a'), branch('b'), shielded, child.catch(({ name }) => name)].map(errorOf),
      );
    },
    async play(stage, handle) {
      await stage.event('startChildWorkflowExecutionFailed');
      await handle.cancel();
      await handle.signal('go');
    },
  },

  'raced-signals': {
    async code(stage, ctx) {
      const seen = [];
      ctx.on('note', (text) => seen.push(text));
      for (const round of [1, 2]) {
        seen.push(
          await Promise.race([ctx.signal('add'), ctx.signal('pay').then((sum) => ({ sum }))]),
        );
        await ctx.until(() => seen.includes(`round ${round}`), { timeout: '1h' });
      }
      return seen;
    },
    async play(stage, handle) {
      await handle.signal('add', 'book');
      await handle.signal('pay', 7);
      await handle.signal('unread');
      await stage.idle();
      await handle.signal('note', 'round 1');
      await handle.signal('note', 'round 2');
    },
  },

  'continued-family': {
    async code(stage, ctx, role) {
      if (role === 'child') return 'grown';
      if (!role) return ctx.signal('go').then(() => ctx.continueAsNew('parent'));
      const flaky = ({ attempt }) => (attempt < 2 ? raise(new Error('again')) : attempt);
      const retried = (name) => stage.step(ctx, name, flaky, { retry: { initialDelay: 10 } });
      return [
        await ctx.signal('inherited'),
        ctx.patched('children') && (await ctx.child('main', { args: ['child'] })),
        await Promise.all([retried('a'), retried('b')]),
      ];
    },
    async play(stage, handle) {
      await handle.signal('inherited', 'heirloom');
      await handle.signal('go');
      await handle.result();
    },
  },

  reset: {
    code: async (stage, ctx) => [
      await stage.step(ctx, 'kept', () => stage.ran.length),
      await stage.step(ctx, 'repeated', () => stage.ran.length),
    ],
    async play(stage, handle) {
      await handle.result();
      const workflowTaskFinishEventId = (await stage.markers()).at(-1).commit;
      await stage.http('/reset', {
        workflowTaskFinishEventId,
        reason: 'a recording',
        requestId: 'reset',
      });
    },
  },

  'edition-2-stops': {
    edition: 2,
    args: [new Date(0)],
    async code(stage, ctx, date) {
      const controller = new AbortController();
      const began = ctx.now();
      ctx.on('skip', () => controller.abort());
      const skipped = (info) => Promise.all([untilAborted(info), stage.signal('skip')]);
      return [
        date.getTime(),
        await errorOf(stage.step(ctx, 'same', skipped, { signal: controller.signal })),
        await ctx.race([
          () => stage.step(ctx, 'same', untilAborted),
          () => ctx.signal('never'),
          () => ctx.sleep(new Date(ctx.now() + 50)),
        ]),
        (await stage.step(ctx, 'same', () => [date, undefined])).map((it) => typeof it),
        await Promise.all([ctx.select(['a', 'b']), ctx.step('send', () => stage.signal('b', 1))]),
        ctx.now() - began,
      ];
    },
  },

  'edition-2-handler': {
    edition: 2,
    async code(stage, ctx) {
      ctx.on('pay', () => stage.step(ctx, 'pay', activities.refuse));
      const hold = (info) => Promise.all([untilAborted(info), stage.signal('pay')]);
      return [
        await errorOf(stage.step(ctx, 'hold', hold)),
        await errorOf(stage.step(ctx, 'undo')),
        await ctx.shield(() => stage.step(ctx, 'release')),
      ];
    },
  },
};
