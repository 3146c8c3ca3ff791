// What `ctx.log` writes is stored with its run, if the worker says so.

import assert from 'node:assert/strict';
import { raise, suite, until } from './support.js';

const logger = { debug() {}, info() {}, warn() {}, error() {} };

async function stored(stage) {
  const url = `${stage.server.url}/api/v1/namespaces/default/logs?owner.workflowId=${stage.id}`;
  return (await (await fetch(url)).json()).lines ?? [];
}

async function pay(ctx) {
  ctx.log.info('order %d', 7, { total: 42 });
  const charge = ({ attempt }) => {
    ctx.log.warn('asking the bank');
    if (attempt === 1) raise(new Error('503'));
  };
  await ctx.step('charge', charge, { retry: { initialDelay: 1 } });
  await ctx.sleep(1);
  ctx.log.info('done');
}

suite('logs', (it) => {
  it('each line is stored once, with its step and attempt', async (stage) => {
    await stage.run(pay, {}, { logger, storeLogs: true });
    await until(async () => (await stored(stage)).at(-1)?.message === 'done');
    const lines = await stored(stage);
    assert.deepEqual(
      lines.map(({ level, message, step, attempt }) => [level, message, step, attempt]),
      [
        ['info', 'order 7 { total: 42 }', undefined, undefined],
        ['warn', 'asking the bank', 'charge', 1],
        ['warn', 'asking the bank', 'charge', 2],
        ['info', 'done', undefined, undefined],
      ],
    );
    assert.ok(Math.abs(Date.parse(lines[0].time) - Date.now()) < 600_000);
  });

  it('nothing is stored without the option', async (stage) => {
    await stage.run(pay, {}, { logger });
    assert.deepEqual(await stored(stage), []);
  });

  it('a log that is full does not fail the run', async (stage) => {
    const flood = (ctx) => {
      for (let line = 0; line < 200; line++) ctx.log.info('x'.repeat(8000));
      return 'done';
    };
    assert.equal(await stage.run(flood, {}, { logger, storeLogs: true }), 'done');
    await until(() => /lines of ctx.log were not stored: .* is full/.test(stage.errors.join()));
  });
});
