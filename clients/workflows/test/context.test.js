// The clock, the logger, typed messages and traces.

import assert from 'node:assert/strict';
import { context, trace } from '@opentelemetry/api';
import { NodeTracerProvider } from '@opentelemetry/sdk-trace-node';
import { defineQuery, defineSignal } from '../dist/index.js';
import { raise, suiteIn } from './support.js';

new NodeTracerProvider().register();

suiteIn([1, 2], 'ctx', (it) => {
  it('now() moves with steps and sleeps, and a replay reads the same', async (stage) => {
    const traces = [];
    const began = Date.now();
    await stage.run(async (ctx) => {
      const times = [ctx.now()];
      traces.push(times);
      await ctx.step('wait', () => new Promise((resolve) => setTimeout(resolve, 60)));
      times.push(ctx.now());
      await ctx.sleep(new Date(ctx.now() + 200));
      times.push(ctx.now());
      await ctx.sleep(new Date(0));
    });
    const [start, afterStep, afterSleep] = traces.at(-1);
    assert.ok(began <= start && start + 50 <= afterStep && afterStep + 200 <= afterSleep);
    assert.ok(afterSleep <= Date.now() && traces.length > 1);
    for (const times of traces) assert.deepEqual(times, traces.at(-1).slice(0, times.length));
  });

  it('a time that has led to a step is on disk before that begins', async (stage) => {
    // A step that lasts two seconds gets the marker `running`, in a commit of its own.
    const commits = async () => {
      const history = await stage.history();
      const count = (kind) => history.filter((event) => event[`${kind}EventAttributes`]).length;
      return count('workflowTaskCompleted') - count('markerRecorded');
    };
    const code = (ctx) => ctx.now() && ctx.step('look', commits);
    assert.equal(await stage.run(code, { taskTimeout: '1m' }), 1);
  });

  it('a logger that throws only reaches onError', async (stage) => {
    const logger = { ...console, info: () => raise(new TypeError('full')) };
    assert.equal(
      await stage.run(async (ctx) => ctx.log.info('a') ?? 'done', {}, { logger }),
      'done',
    );
    assert.match(stage.errors.join(), /the logger has thrown: full/);
  });

  it('log writes each line once, through replays and queries', async (stage) => {
    const lines = [];
    const note = (...values) => lines.push(values.join(' '));
    const logger = { debug: note, info: note, warn: note, error: note };
    const code = async (ctx) => {
      ctx.query('nothing', () => {});
      for (const round of [1, 2]) {
        ctx.log.info('before', round);
        await ctx.step(`step ${round}`, () => ctx.log.warn('inside', round));
        ctx.log.error('after', round);
        await ctx.sleep(1);
      }
      ctx.log.debug('end');
    };
    const handle = await stage.start(code, {}, { logger });
    await handle.result();
    await handle.query('nothing');
    const round = (number) => ['before', 'inside', 'after'].map((it) => `${it} ${number}`);
    assert.deepEqual(lines, [...round(1), ...round(2), 'end']);
  });

  it('select takes the oldest signal, leaves the others, and can time out', async (stage) => {
    const signals = { yes: defineSignal('approve'), no: defineSignal('reject') };
    const handle = await stage.client.start('main', { id: stage.id });
    await handle.signal(signals.no, 'too dear');
    await handle.signal(signals.yes);
    await stage.serve(async (ctx) => [
      await ctx.select(signals),
      (await ctx.select(['reject', 'approve'], { timeout: '1h' })).name,
      typeof (await ctx.select(signals, { timeout: 1 })),
    ]);
    assert.deepEqual(await handle.result(), [
      { name: 'no', value: 'too dear' },
      'approve',
      'undefined',
    ]);
  });

  it('a definition stands for its name', async (stage) => {
    const [add, end, total] = [defineSignal('add'), defineSignal('end'), defineQuery('total')];
    const handle = await stage.start((ctx) => {
      let sum = 0;
      ctx.on(add, (amount) => (sum += amount));
      ctx.query(total, () => sum);
      return ctx.signal(end);
    });
    await handle.signal(add, 2);
    await handle.signal('add', 3);
    assert.equal(await handle.query(total), 5);
    await handle.signal(end, 'bye');
    assert.equal(await handle.result(), 'bye');
  });

  it("steps, activities, children and later runs are in the caller's trace", async (stage) => {
    const traceId = () => trace.getSpanContext(context.active())?.traceId ?? 'none';
    const code = async (ctx, role) => {
      if (role === 'child') return ctx.step('child', traceId);
      if (!role) return ctx.continueAsNew('parent');
      await ctx.sleep(1);
      const child = ctx.child('main', { args: ['child'] });
      return Promise.all([ctx.step('step', traceId), ctx.activity('traceId'), child]);
    };
    const worker = await stage.serve(code, { activities: { traceId } });
    const [own, seen] = await trace
      .getTracer('test')
      .startActiveSpan('request', async () => [traceId(), await worker.run('main')]);
    assert.deepEqual(seen, [own, own, own]);
    assert.match(own, /^\w{32}$/);
    assert.deepEqual(await worker.run('main', { args: ['parent'] }), ['none', 'none', 'none']);
  });
});
