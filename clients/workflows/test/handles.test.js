import assert from 'node:assert/strict';
import { QueryError, workflow } from '../dist/index.js';
import { gate, raise, suite, until } from './support.js';

async function counter(ctx) {
  let total = 0;
  ctx.on('add', (...numbers) => numbers.forEach((number) => (total += number)));
  ctx.query('total', (factor = 1, offset = 0) => total * factor + offset);
  ctx.query('broken', () => raise(new Error('no such page')));
  return ctx.signal('end');
}

suite('handles', (it) => {
  it('a caller cannot send the signal that has the outcomes of steps', async (stage) => {
    const handle = stage.client.handle(stage.id);
    await assert.rejects(handle.signal('__steadfast_wake'), /reserved for workers/);
  });

  it('a query without a worker names the task queue', async (stage) => {
    const handle = await stage.client.start('main');
    await assert.rejects(handle.query('total'), {
      name: 'QueryError',
      message: new RegExp(`no worker of the task queue "${stage.id}" has answered`),
    });
  });

  it('a bare AbortSignal ends the wait for a result', async (stage) => {
    const handle = await stage.start(counter);
    await assert.rejects(handle.result(AbortSignal.timeout(1)), { name: 'TimeoutError' });
  });

  it('no caller gives up while one worker of four has the workflow', async (stage) => {
    const workflows = [workflow('old', async () => {})];
    for (let old = 0; old < 3; old++) await stage.serve(undefined, { workflows });
    await stage.serve(async (ctx, number) => {
      ctx.query('number', () => number);
      return number;
    });
    const numbers = [...Array(40).keys()];
    const run = (number) => stage.client.run('main', { id: stage.id + number, args: [number] });
    assert.deepEqual(await Promise.all(numbers.map(run)), numbers);
    assert.equal(await stage.client.handle(stage.id + 7).query('number'), 7);
  });

  it('nor while one of four has the code that fits the history', async (stage) => {
    const version = (name) => (ctx) => stage.step(ctx, name).then(() => ctx.signal('go'));
    const handle = await stage.start(version('new'));
    await stage.idle();
    await stage.worker.stop();
    for (const name of ['old', 'old', 'old', 'new']) await stage.serve(version(name));
    await stage.client.handle(handle.workflowId).signal('go', 'done');
    assert.equal(await stage.client.handle(handle.workflowId).result(), 'done');
  });

  it('a caller learns it if none of several workers has the workflow', async (stage) => {
    const workflows = [workflow('old', async () => {})];
    for (let old = 0; old < 2; old++) await stage.serve(undefined, { workflows });
    await assert.rejects(stage.client.run('main'), {
      name: 'WorkflowStuckError',
      message: /no workflow "main"/,
    });
  });

  it('a query sees all values of earlier signals, also after the end', async (stage) => {
    const handle = await stage.start(counter);
    await handle.signal('add', 1, 2, 3, undefined);
    const answers = await Promise.all([1, 10, 100].map((it) => handle.query('total', it, 1)));
    assert.deepEqual(answers, [7, 61, 601]);
    await handle.signal('end');
    await handle.result();
    assert.equal(await handle.query('total'), 6);
  });

  it('a query is answered during a step', async (stage) => {
    const end = gate();
    const code = (ctx) => {
      ctx.query('phase', () => 'working');
      return stage.step(ctx, 'long', () => end);
    };
    const handle = await stage.start(code);
    await stage.begun('long');
    assert.equal(await handle.query('phase'), 'working');
    end.open('done');
    assert.deepEqual([await handle.result(), stage.ran], ['done', ['long']]);
  });

  it('an unknown query, a throwing one and an unknown run are named', async (stage) => {
    const handle = await stage.start(counter);
    await assert.rejects(handle.query('totl'), /no query "totl"; it has "total", "broken"/);
    await assert.rejects(
      handle.query('broken'),
      new QueryError(stage.id, 'broken', 'no such page'),
    );
    await assert.rejects(stage.client.handle('nobody').query('total'), { code: 'NOT_FOUND' });
    await assert.rejects(stage.client.handle('nobody').status(), { code: 'NOT_FOUND' });
  });

  it('the status follows a pause and a termination', async (stage) => {
    const handle = await stage.start(counter);
    await stage.idle();
    assert.deepEqual(await handle.status(), { status: 'running', runId: handle.runId });
    await stage.http('/pause', { reason: 'a look', requestId: stage.id });
    assert.equal((await handle.status()).status, 'paused');
    await assert.rejects(handle.query('total'), /the run is paused/);
    await stage.http('/terminate', { reason: 'enough' });
    const { status, cause } = await handle.status();
    assert.deepEqual([status, cause.message], ['terminated', 'enough']);
  });

  it('it follows continue-as-new, but no later run with the same id', async (stage) => {
    const code = async (ctx, round = 0) =>
      round < 2 ? ctx.continueAsNew(round + 1) : raise(new RangeError(ctx.runId));
    const handle = await stage.start(code);
    const { cause } = await handle.result().catch((error) => error);
    const expected = { status: 'failed', runId: cause.message, cause };
    assert.deepEqual(await handle.status(), expected);
    await stage.client.start('main', { id: stage.id, taskQueue: 'nobody' });
    assert.deepEqual(await handle.status(), expected);
    assert.equal((await stage.client.handle(stage.id).status()).status, 'running');
  });

  it('it tells a completed run from a cancelled one', async (stage) => {
    const handles = [await stage.start(counter), await stage.worker.start('main')];
    await Promise.all([handles[0].signal('end'), handles[1].cancel()]);
    await Promise.allSettled(handles.map((handle) => handle.result()));
    const states = await Promise.all(handles.map(async (it) => (await it.status()).status));
    assert.deepEqual(states, ['completed', 'cancelled']);
  });

  it('a stuck run names its cause to each kind of caller', async (stage) => {
    const handle = await stage.start(async (ctx, due) => due.getTime(), { args: [new Date(0)] });
    const stuck = { name: 'WorkflowStuckError', message: /a Date arrives as text/ };
    await assert.rejects(handle.result(), stuck);
    await until(async () => (await handle.status()).status === 'stuck');
    assert.match((await handle.status()).cause.message, stuck.message);
    await assert.rejects(handle.query('total'), stuck);
  });
});
