// The ways to start a run, and which run a handle belongs to.

import assert from 'node:assert/strict';
import { workflow } from '../dist/index.js';
import { suite, until } from './support.js';

const waits = (ctx) => ctx.signal('end');

async function api(stage, path, body) {
  const request = body && { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(`${stage.server.url}/api/v1/namespaces/default/${path}`, request);
  return response.json();
}

suite('a handle', (it) => {
  it('does not reach a later run with the same id', async (stage) => {
    const code = (ctx, name) => {
      ctx.query('name', () => name);
      return waits(ctx);
    };
    const first = await stage.start(code, { args: ['first'] });
    const joined = await stage.client.start('main', { id: stage.id, ifExists: 'join' });
    await first.signal('end', 1);
    await first.result();
    const second = await stage.client.start('main', { id: stage.id, args: ['second'] });
    for (const old of [first, joined]) {
      await old.cancel();
      await old.terminate();
      await assert.rejects(old.signal('end', 'stray'), { code: 'NOT_FOUND' });
      const facts = [await old.query('name'), (await old.status()).status, await old.result()];
      assert.deepEqual(facts, ['first', 'completed', 1]);
    }
    await second.signal('end', 2);
    assert.equal(await second.result(), 2);
  });

  it('follows a continue-as-new and a reset', async (stage) => {
    const handle = await stage.start((ctx, isNext) =>
      isNext ? waits(ctx) : ctx.continueAsNew(true),
    );
    await until(async () => (await handle.status()).runId !== handle.runId);
    await stage.idle();
    await stage.event('workflowTaskCompleted');
    await stage.http('/reset', {
      workflowTaskFinishEventId: 4,
      reason: 'a test',
      requestId: 'reset',
    });
    await handle.signal('end', 'after the reset');
    assert.equal(await handle.result(), 'after the reset');
  });

  it('terminates its run without clean-up', async (stage) => {
    const handle = await stage.start((ctx) => waits(ctx).finally(() => stage.ran.push('finally')));
    await handle.terminate('by mistake');
    await assert.rejects(handle.result(), { status: 'terminated' });
    assert.deepEqual(
      [(await stage.event('workflowExecutionTerminated')).reason, stage.ran],
      ['by mistake', []],
    );
    await assert.rejects(stage.client.handle('unknown').terminate(), { code: 'NOT_FOUND' });
  });
});

suite('a start', (it) => {
  it('does not join a run of another workflow, open or closed', async (stage) => {
    const handle = await stage.start(waits);
    const refused = { name: 'AlreadyStartedError', message: /"main", and not of "refund"/ };
    const join = () => stage.client.run('refund', { id: stage.id, ifExists: 'join' });
    await assert.rejects(join(), refused);
    await handle.signal('end');
    await handle.result();
    await assert.rejects(join(), refused);
  });

  it('with a signal begins a run only if none is open', async (stage) => {
    await stage.serve(async (ctx, name) => [
      name,
      await ctx.signal('add'),
      await ctx.signal('add'),
    ]);
    const send = (name, value) =>
      stage.client.signalWithStart('main', {
        id: stage.id,
        args: [name],
        signal: 'add',
        signalArgs: [value],
      });
    const handles = [await send('first', 1), await send('unused', 2)];
    for (const handle of handles) assert.deepEqual(await handle.result(), ['first', 1, 2]);
    await send('second', 3);
    assert.deepEqual(await (await send('unused', 4)).result(), ['second', 3, 4]);
  });

  it('with a signal sends nothing to a run of another workflow', async (stage) => {
    const handle = await stage.start(waits);
    await assert.rejects(stage.client.signalWithStart('refund', { id: stage.id, signal: 'end' }), {
      name: 'AlreadyStartedError',
    });
    await handle.signal('end', 'its own');
    assert.equal(await handle.result(), 'its own');
  });

  it('can wait for a date, also after a signal', async (stage) => {
    const delay = new Date(Date.now() + 1500);
    const handle = await stage.start(async (ctx) => [ctx.now(), await waits(ctx)], { delay });
    await stage.client.signalWithStart('main', {
      id: stage.id,
      signal: 'end',
      signalArgs: ['early'],
    });
    const [began, value] = await handle.result();
    assert.deepEqual([began >= delay.getTime(), value], [true, 'early']);
  });

  it('can have a deadline, which a continue-as-new does not move', async (stage) => {
    const code = (ctx) => ctx.continueAsNew();
    await assert.rejects(stage.run(code, { deadline: '1500ms' }), { status: 'timed out' });
  });

  it('can have search attributes that the namespace knows', async (stage) => {
    await assert.rejects(
      stage.client.start('main', { searchAttributes: { Unknown: 1 } }),
      /Unknown/,
    );
    const searchAttributes = { Customer: stage.id, Due: new Date(1000) };
    await stage.client.start('main', { id: stage.id, searchAttributes });
    const filter = `Customer = '${stage.id}' AND Due < '1971-01-01T00:00:00Z'`;
    const found = async () =>
      (await api(stage, `workflows?query=${encodeURIComponent(filter)}`)).executions;
    assert.equal((await until(found)).length, 1);
  });
});

suite('a schedule', (it) => {
  const describe = async (stage) => (await api(stage, `schedules/${stage.id}`)).schedule;

  it('starts runs until it is deleted', async (stage) => {
    const tick = workflow('tick', (ctx, at) => stage.step(ctx, at.toISOString()), { edition: 2 });
    const worker = await stage.serve(undefined, { workflows: [tick] });
    await worker.schedule(tick, { id: stage.id, every: '1s', args: [new Date(0)] });
    await until(() => stage.ran.length >= 2);
    for (let times = 0; times < 2; times++) await worker.unschedule(stage.id);
    assert.deepEqual(
      [stage.ran[1], await describe(stage)],
      ['1970-01-01T00:00:00.000Z', undefined],
    );
  });

  it('may be declared by many processes at once, and keeps a pause', async (stage) => {
    const declare = (cron) =>
      stage.client.schedule('main', { id: stage.id, cron, timeZone: 'Europe/Berlin' });
    await Promise.all(Array.from({ length: 5 }, () => declare('30 2 1 1 *')));
    await api(stage, `schedules/${stage.id}/patch`, { patch: { pause: 'an incident' } });
    await Promise.all(Array.from({ length: 5 }, () => declare('45 3 1 1 *')));
    const { spec, state } = await describe(stage);
    const [{ minute, hour }] = spec.structuredCalendar;
    assert.deepEqual([minute[0].start, hour[0].start, spec.timezoneName], [45, 3, 'Europe/Berlin']);
    assert.deepEqual([state.paused, state.notes], [true, 'an incident']);
  });

  it('with wrong options is refused', async (stage) => {
    const mistakes = [
      [{}, /either cron or every/],
      [{ cron: '61 * * * *' }, /61|[Mm]inute/],
      [{ cron: '@daily', timeZone: 'Mars/Olympus' }, /Mars/],
      [{ every: '1h', timeZone: 'Europe/Berlin' }, /timeZone needs cron/],
      [{ every: 1500 }, /whole seconds/],
      [{ every: '1h', overlap: 'queue' }, /overlap must be/],
    ];
    for (const [options, message] of mistakes)
      await assert.rejects(stage.client.schedule('main', { id: stage.id, ...options }), message);
  });
});
