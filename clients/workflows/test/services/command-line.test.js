// Temporal's command line, with runs of this SDK.

import assert from 'node:assert/strict';
import { suite } from '../support.js';
import { workflows, wrap } from './cart.js';
import { temporal } from './temporal.js';

const approval = (stage) => async (ctx, item) => [
  await stage.step(ctx, 'ask', () => item),
  await ctx.signal('approve'),
  await stage.step(ctx, 'ship'),
];

suite("Temporal's command line", (it) => {
  const start = (stage) =>
    temporal(stage, 'start', '--type', 'main', '--task-queue', stage.id, '--input', '"book"');

  it('it starts, signals and shows a run, and a reset repeats only the later steps', async (stage) => {
    await stage.serve(approval(stage));
    await start(stage);
    await stage.idle();
    await temporal(stage, 'signal', '--name', 'approve', '--input', 'true');
    assert.match(
      await temporal(stage, 'show', '--follow'),
      /MarkerRecorded[^]*\["book",true,"ship"\]/,
    );
    await temporal(
      stage,
      'reset',
      '--event-id',
      (await stage.markers()).find(({ name }) => name === 'ship').commit,
      '--reason',
      'a test',
    );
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

  it('it works with handlers, queries, children, patches and continue-as-new', async (stage) => {
    const json = async (...args) => JSON.parse(await temporal(stage, ...args, '--output', 'json'));
    const handle = await stage.start(undefined, {}, { workflows });
    const firstRun = handle.runId;

    await temporal(stage, 'signal', '--name', 'add', '--input', '2', '--input', '"books"');
    const { queryResult } = await json('query', '--name', 'item', '--input', '0');
    assert.deepEqual(queryResult, ['2 books']);

    const metadata = await temporal(stage, 'metadata');
    assert.match(metadata, /Signal Definitions:\s+add/);
    assert.match(metadata, /Query Definitions:\s+item/);

    await stage.event('childWorkflowExecutionStarted');
    const { pendingChildren } = await json('describe');
    assert.deepEqual(
      pendingChildren.map((child) => child.workflowId),
      [`${stage.id}-pack`],
    );

    await handle.signal('address', 'Ada');
    await wrap(stage);
    const { result } = await json('result');
    assert.equal(result, '2 books and a gift in paper to Ada');
    assert.match(
      await temporal(stage, 'show', '--run-id', firstRun, '--detailed'),
      /steadfast-patch[^]*ChildWorkflowExecutionCompleted[^]*WorkflowExecutionContinuedAsNew/,
    );
  });

  for (const [verb, status] of [
    ['cancel', 'cancelled'],
    ['terminate', 'terminated'],
  ]) {
    it(`\`${verb}\` ends a run`, async (stage) => {
      const handle = await stage.start(approval(stage));
      await temporal(stage, verb);
      await assert.rejects(handle.result(), { status });
    });
  }
});
