// Temporal's client, with runs of this SDK.

import assert from 'node:assert/strict';
import { Client, Connection } from '@temporalio/client';
import { gate, raise, suite } from './support.js';

async function officialClient(stage) {
  const connection = await Connection.connect({
    address: stage.server.address,
    connectTimeout: '1m',
  });
  stage.defer(() => connection.close());
  return new Client({ connection }).workflow;
}

const approval = (stage) => async (ctx, item) => [
  await stage.step(ctx, 'ask', () => item),
  await ctx.signal('approve'),
  await stage.step(ctx, 'ship'),
];

suite("Temporal's client", (it) => {
  const start = async (stage, options) =>
    (await officialClient(stage)).start('main', {
      workflowId: stage.id,
      taskQueue: stage.id,
      args: ['book'],
      ...options,
    });

  it('it starts, signals and awaits a run', async (stage) => {
    await stage.serve(approval(stage));
    const handle = await start(stage);
    await handle.signal('approve', { by: 'Ada' }, 'ignored');
    assert.deepEqual(await handle.result(), ['book', { by: 'Ada' }, 'ship']);
  });

  it('it starts a run with a signal', async (stage) => {
    await stage.serve((ctx) => ctx.signal('bytes'));
    const options = {
      workflowId: stage.id,
      taskQueue: stage.id,
      signal: 'bytes',
      signalArgs: [new Uint8Array([0, 255])],
    };
    assert.deepEqual(
      [...(await (await (await officialClient(stage)).signalWithStart('main', options)).result())],
      [0, 255],
    );
  });

  it('it sends several values, asks a query, and reads rich values as plain JSON', async (stage) => {
    await stage.serve((ctx) => {
      const prices = new Map();
      ctx.on('price', (item, cents) => prices.set(item, BigInt(cents)));
      ctx.query('prices', (currency) => ({ currency, prices }));
      return ctx.signal('end');
    });
    const handle = await start(stage);
    await handle.signal('price', 'book', 900);
    assert.deepEqual(await handle.query('prices', 'EUR'), {
      currency: 'EUR',
      prices: [['book', '900']],
    });
  });

  it('it cancels a run', async (stage) => {
    await stage.serve(approval(stage));
    const handle = await start(stage);
    await handle.cancel();
    await assert.rejects(handle.result(), (error) => error.cause.name === 'CancelledFailure');
  });

  it('it terminates a run', async (stage) => {
    await (await start(stage)).terminate('enough');
    await assert.rejects(stage.client.handle(stage.id).result(), {
      status: 'terminated',
      message: /enough/,
    });
  });

  it('it reads the error of a step', async (stage) => {
    await stage.serve((ctx) =>
      ctx.step('charge', () => raise(Object.assign(new RangeError('no funds'), { code: 51 })), {
        retry: { attempts: 1 },
      }),
    );
    const { cause } = await (await start(stage)).result().catch((error) => error);
    assert.deepEqual(
      [cause.type, cause.message, cause.cause.type],
      ['StepError', 'step "charge" failed: no funds', 'RangeError'],
    );
    assert.deepEqual(cause.cause.details, [{ code: 51 }]);
  });

  it('its retry policy and its timeout apply to a run', async (stage) => {
    await stage.serve((ctx) =>
      stage
        .step(ctx, 'count', () => stage.ran.length)
        .then((count) => (count < 2 ? raise(new Error('again')) : count)),
    );
    await start(stage, { retry: { initialInterval: 1, maximumAttempts: 2 } });
    assert.equal(await stage.client.handle(stage.id).result(), 2);
    await start(stage, { taskQueue: 'nobody', workflowRunTimeout: 200 });
    await assert.rejects(stage.client.handle(stage.id).result(), { status: 'timed out' });
    assert.equal((await stage.client.handle(stage.id).status()).status, 'timed out');
  });

  it('an unknown query and an update are refused, and do no harm', async (stage) => {
    await stage.serve(approval(stage));
    const handle = await start(stage);
    await stage.idle();
    await assert.rejects(handle.query('state'), /has no query "state"/);
    assert.deepEqual(await handle.query('__temporal_workflow_metadata'), {
      definition: { signalDefinitions: [{ name: 'approve' }], queryDefinitions: [] },
    });
    await assert.rejects(handle.executeUpdate('change'), { name: 'WorkflowUpdateFailedError' });
    await handle.signal('approve', true);
    assert.deepEqual(await handle.result(), ['book', true, 'ship']);
    await assert.rejects(handle.query('state'), /has no query "state"/);
    assert.deepEqual(
      [stage.ran, stage.errors, await stage.events('workflowTaskFailed')],
      [['ask', 'ship'], [], []],
    );
  });

  it('nor do they harm a running step', async (stage) => {
    const end = gate();
    await stage.serve(async (ctx) => [
      await stage.step(ctx, 'long', () => end),
      await ctx.signal('approve'),
    ]);
    const handle = await start(stage, { workflowTaskTimeout: '2m' });
    await stage.begun('long');
    const refused = Promise.all([
      assert.rejects(handle.executeUpdate('change'), { name: 'WorkflowUpdateFailedError' }),
      assert.rejects(handle.query('state'), /has no query "state"/),
    ]);
    await Promise.all([refused, stage.event('markerRecorded').then(() => end.open('done'))]);
    await handle.signal('approve', true);
    assert.deepEqual(
      [await handle.result(), stage.ran, stage.errors],
      [['done', true], ['long'], []],
    );
  });
});
