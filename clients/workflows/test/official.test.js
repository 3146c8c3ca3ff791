// Temporal's client and command line, with runs of this SDK.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Client, Connection } from '@temporalio/client';
import { gate, raise, suite } from './support.js';

async function officialClient(stage) {
  const connection = await Connection.connect({ address: stage.server.address, connectTimeout: '1m' });
  stage.defer(() => connection.close());
  return new Client({ connection }).workflow;
}

async function temporal(stage, verb, ...flags) {
  const args = ['workflow', verb, '--address', stage.server.address, '--workflow-id', stage.id, '--disable-config-file', ...flags];
  return (await promisify(execFile)(process.env.TEMPORAL ?? 'temporal', args)).stdout;
}

const approval = (stage) => async (ctx, item) => [await stage.step(ctx, 'ask', () => item), await ctx.signal('approve'), await stage.step(ctx, 'ship')];

suite("Temporal's client", (it) => {
  const start = async (stage, options) => (await officialClient(stage)).start('main', { workflowId: stage.id, taskQueue: stage.id, args: ['book'], ...options });

  it('it starts, signals and awaits a run', async (stage) => {
    await stage.serve(approval(stage));
    const handle = await start(stage);
    await handle.signal('approve', { by: 'Ada' }, 'ignored');
    assert.deepEqual(await handle.result(), ['book', { by: 'Ada' }, 'ship']);
  });

  it('it starts a run with a signal', async (stage) => {
    await stage.serve((ctx) => ctx.signal('bytes'));
    const options = { workflowId: stage.id, taskQueue: stage.id, signal: 'bytes', signalArgs: [new Uint8Array([0, 255])] };
    assert.deepEqual([...(await (await (await officialClient(stage)).signalWithStart('main', options)).result())], [0, 255]);
  });

  it('it cancels a run', async (stage) => {
    await stage.serve(approval(stage));
    const handle = await start(stage);
    await handle.cancel();
    await assert.rejects(handle.result(), (error) => error.cause.name === 'CancelledFailure');
  });

  it('it terminates a run', async (stage) => {
    await (await start(stage)).terminate('enough');
    await assert.rejects(stage.client.handle(stage.id).result(), { status: 'terminated', message: /enough/ });
  });

  it('it reads the error of a step', async (stage) => {
    await stage.serve((ctx) => ctx.step('charge', () => raise(new RangeError('no funds')), { retry: { attempts: 1 } }));
    const { cause } = await (await start(stage)).result().catch((error) => error);
    assert.deepEqual([cause.type, cause.message, cause.cause.type], ['StepError', 'step "charge" failed: no funds', 'RangeError']);
  });

  it('its retry policy and its timeout apply to a run', async (stage) => {
    await stage.serve((ctx) => stage.step(ctx, 'count', () => stage.ran.length).then((count) => (count < 2 ? raise(new Error('again')) : count)));
    await start(stage, { retry: { initialInterval: 1, maximumAttempts: 2 } });
    assert.equal(await stage.client.handle(stage.id).result(), 2);
    await start(stage, { taskQueue: 'nobody', workflowRunTimeout: 200 });
    await assert.rejects(stage.client.handle(stage.id).result(), { status: 'timed out' });
  });

  it('a query and an update are refused, and do no harm', async (stage) => {
    await stage.serve(approval(stage));
    const handle = await start(stage);
    await stage.idle();
    await assert.rejects(handle.query('state'), /answers no query "state"/);
    assert.deepEqual(await handle.query('__temporal_workflow_metadata'), { definition: { signalDefinitions: [{ name: 'approve' }] } });
    await assert.rejects(handle.executeUpdate('change'), { name: 'WorkflowUpdateFailedError' });
    await handle.signal('approve', true);
    assert.deepEqual(await handle.result(), ['book', true, 'ship']);
    await assert.rejects(handle.query('state'), /answers no query "state"/);
    assert.deepEqual([stage.ran, stage.errors, await stage.events('workflowTaskFailed')], [['ask', 'ship'], [], []]);
  });

  it('nor do they harm a running step', async (stage) => {
    const end = gate();
    await stage.serve(async (ctx) => [await stage.step(ctx, 'long', () => end), await ctx.signal('approve')]);
    const handle = await start(stage, { workflowTaskTimeout: '2m' });
    await stage.begun('long');
    const refused = Promise.all([
      assert.rejects(handle.executeUpdate('change'), { name: 'WorkflowUpdateFailedError' }),
      assert.rejects(handle.query('state'), /answers no query "state"/),
    ]);
    await Promise.all([refused, stage.event('markerRecorded').then(() => end.open('done'))]);
    await handle.signal('approve', true);
    assert.deepEqual([await handle.result(), stage.ran, stage.errors], [['done', true], ['long'], []]);
  });
});

suite("Temporal's command line", (it) => {
  const start = (stage) => temporal(stage, 'start', '--type', 'main', '--task-queue', stage.id, '--input', '"book"');

  it('it starts, signals and shows a run, and a reset repeats only the later steps', async (stage) => {
    await stage.serve(approval(stage));
    await start(stage);
    await stage.idle();
    await temporal(stage, 'signal', '--name', 'approve', '--input', 'true');
    assert.match(await temporal(stage, 'show', '--follow'), /MarkerRecorded[^]*\["book",true,"ship"\]/);
    await temporal(stage, 'reset', '--event-id', (await stage.markers()).find(({ name }) => name === 'ship').commit, '--reason', 'a test');
    assert.deepEqual(await stage.client.handle(stage.id).result(), ['book', true, 'ship']);
    assert.deepEqual(stage.ran, ['ask', 'ship', 'ship']);
  });

  it('a reset to the first task repeats all steps, and keeps the signal', async (stage) => {
    const handle = await stage.start(approval(stage), { args: ['book'] });
    await handle.signal('approve', true);
    await handle.result();
    await temporal(stage, 'reset', '--type', 'FirstWorkflowTask', '--reason', 'a test');
    assert.deepEqual(await stage.client.handle(stage.id).result(), ['book', true, 'ship']);
    assert.deepEqual(stage.ran, ['ask', 'ship', 'ask', 'ship']);
  });

  for (const [verb, status] of [['cancel', 'cancelled'], ['terminate', 'terminated']]) {
    it(`\`${verb}\` ends a run`, async (stage) => {
      const handle = await stage.start(approval(stage));
      await temporal(stage, verb);
      await assert.rejects(handle.result(), { status });
    });
  }
});
