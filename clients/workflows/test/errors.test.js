import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as errors from '../dist/errors.js';
import { pauseAfter } from '../dist/worker/retries.js';
import { raise, suite, until, untilAborted } from './support.js';

const HOUR = 3_600_000;
const errorWith = (fields) => Object.assign(new Error('refused'), fields);

class CardDeclined extends Error {}

suite('errors that steer their retry', (it) => {
  it('retry.if gets timeouts and errors with their class, and no replay asks it', async (stage) => {
    const asked = [];
    const isPassing = async (error) => {
      asked.push(error.message);
      return !(error instanceof CardDeclined);
    };
    const body = (info) =>
      info.attempt === 1 ? untilAborted(info) : raise(new CardDeclined('no'));
    const code = async (ctx) => {
      const options = { timeout: 20, retry: { initialDelay: 1, if: isPassing } };
      const { attempts, cause } = await ctx.step('pay', body, options).catch((error) => error);
      await ctx.signal('go');
      return [attempts, cause.name];
    };
    await stage.start(code);
    await until(() => asked.length === 2);
    await stage.worker.stop();
    const handle = (await stage.serve(code)).handle(stage.id);
    await handle.signal('go');
    assert.deepEqual(await handle.result(), [2, 'CardDeclined']);
    assert.deepEqual(asked, ['the attempt has timed out after 20 ms', 'no']);
  });

  it('a retry.if that throws is reported, and the step keeps its own error', async (stage) => {
    const retry = { if: (error) => error.response.status >= 500 };
    const code = (ctx) => ctx.step('pay', () => raise(errorWith()), { retry });
    await assert.rejects(stage.run(code), /step "pay" failed: refused/);
    assert.match(stage.errors[0].message, /step "pay" .* retry.if has thrown/);
  });

  it('an activity refuses retry.if', async (stage) => {
    const code = (ctx) => ctx.activity('pay', [], { retry: { if: () => false } });
    await assert.rejects(stage.run(code), /an activity cannot have retry.if/);
  });

  it('retryAfter sets the pause of a step and an activity, and adds no attempt', async (stage) => {
    const limited = () => raise(errorWith({ retryAfter: '7ms' }));
    const options = { retry: { attempts: 2, initialDelay: '1h' } };
    const code = async (ctx) => {
      await ctx.step('limited', limited, options).catch(() => {});
      await ctx.activity('limited', [], options).catch(() => {});
    };
    await stage.run(code, {}, { activities: { limited } });
    const failed = (await stage.markers()).filter(({ state }) => state === 'failed');
    assert.deepEqual(
      failed.map(({ retryIn }) => retryIn),
      [7, undefined],
    );
    assert.equal((await stage.event('activityTaskStarted')).attempt, 2);
  });

  it('the data of an error reaches the function and the caller', async (stage) => {
    const data = { code: 'card_declined', status: 402, charge: { cents: 5n } };
    const rest = { page: 'x'.repeat(3 << 20), retry() {}, request: { authorization: 'a key' } };
    const pay = () => raise(errorWith({ ...rest, ...data, nonRetryable: true }));
    let seen;
    const code = async (ctx) => {
      seen = await ctx.activity('pay').catch((error) => error.cause);
      await ctx.step('pay', pay);
    };
    await stage.serve(code, { activities: { pay } });
    const { cause } = await stage.client.run('main').catch((error) => error);
    assert.deepEqual([cause.step, cause.attempts], ['pay', 1]);
    for (const error of [seen, cause.cause])
      assert.deepEqual({ ...error }, { name: 'Error', ...data });
  });

  it('a class that a minifier has renamed is reported, unless it sets its name', async (stage) => {
    class c extends Error {}
    class d extends Error {
      name = 'CardDeclined';
    }
    const nameOf = (ctx, type) =>
      ctx
        .step(type.name, () => raise(new type()), { retry: { attempts: 1 } })
        .catch((error) => error.cause.name);
    const names = await stage.run(async (ctx) => [await nameOf(ctx, c), await nameOf(ctx, d)]);
    assert.deepEqual([names, stage.errors.length], [['c', 'CardDeclined'], 1]);
    assert.match(stage.errors[0].message, /the name "c", so a minifier/);
  });
});

describe('errors', () => {
  it('retryAfter is read in the forms that people and libraries use', () => {
    const usual = 2000;
    const pause = (retryAfter) => pauseAfter({ retryAfter }, usual);
    assert.deepEqual(
      [1500, '2m', '120', ' 0.5 ', new Date(0)].map(pause),
      [1500, 120_000, 120_000, 500, 1],
    );
    for (const unclear of [undefined, null, '', 'soon', NaN, Infinity, -1, 30, {}, new Date(NaN)])
      assert.equal(pause(unclear), usual);
    const time = new Date(Date.now() + 5 * HOUR);
    for (const form of [time, time.toUTCString(), time.toISOString(), Number(time), time / 1000])
      assert.equal(Math.round(pause(form) / HOUR), 5);
  });

  it('instanceof works across copies of the package, and tells subclasses apart', async () => {
    const copy = await import('../dist/errors.js?copy');
    const names = Object.keys(errors).filter((name) => errors[name].prototype instanceof Error);
    for (const name of names) {
      assert.notEqual(copy[name], errors[name]);
      const error = Object.create(copy[name].prototype);
      assert.deepEqual(
        names.filter((it) => error instanceof errors[it]),
        [name],
      );
    }
    class Declined extends copy.NonRetryableError {}
    assert.ok(new Declined() instanceof errors.NonRetryableError);
    assert.ok(new Declined() instanceof Declined);
    assert.ok(!(new copy.NonRetryableError() instanceof Declined));
    for (const other of [null, undefined, 'text', errorWith({ name: 'StepError' })])
      assert.ok(!(other instanceof errors.StepError));
  });
});
