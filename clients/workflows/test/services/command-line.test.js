// Temporal's command line, with runs of this SDK.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { suite } from '../support.js';

async function temporal(stage, verb, ...flags) {
  const args = ['workflow', verb, '--address', stage.server.address, '--workflow-id', stage.id, '--disable-config-file', ...flags];
  return (await promisify(execFile)(process.env.TEMPORAL ?? 'temporal', args)).stdout;
}

const approval = (stage) => async (ctx, item) => [await stage.step(ctx, 'ask', () => item), await ctx.signal('approve'), await stage.step(ctx, 'ship')];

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
