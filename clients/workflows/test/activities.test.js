import assert from 'node:assert/strict';
import { activityInfo } from '../dist/index.js';
import { gate, suite, until, untilAborted } from './support.js';

/** Starts a run whose activity goes on until it is aborted. */
async function startLong(stage) {
  const begun = gate();
  const long = () => {
    begun.open(activityInfo());
    return untilAborted(activityInfo());
  };
  const handle = await stage.start((ctx) => ctx.activity('long'), {}, { activities: { long } });
  return { handle, info: await begun };
}

suite('a running activity', (it) => {
  it('learns that its run is cancelled', async (stage) => {
    const { handle, info } = await startLong(stage);
    await handle.cancel();
    await assert.rejects(handle.result(), { status: 'cancelled' });
    assert.deepEqual([info.attempt, info.signal.reason.name], [1, 'CancelledError']);
    assert.equal((await stage.events('activityTaskCanceled')).length, 1);
    assert.throws(activityInfo, /only in an activity/);
  });

  it('learns that its run is terminated', async (stage) => {
    const { info } = await startLong(stage);
    await stage.http('/terminate', {});
    await until(() => info.signal.aborted);
    assert.match(info.signal.reason.message, /no longer waits/);
  });

  it('goes to another worker at once if its worker stops', async (stage) => {
    await startLong(stage);
    const handle = stage.client.handle(stage.id);
    await stage.worker.stop({ grace: 0 });
    const activities = { long: () => activityInfo().attempt };
    await stage.serve((ctx) => ctx.activity('long'), { activities });
    assert.equal(await handle.result({ signal: AbortSignal.timeout(60_000) }), 2);
  });

  it('needs no permit while it waits for another run', async (stage) => {
    const below = (depth) => depth && stage.client.run('main', { args: [depth - 1] });
    const code = async (ctx, depth) => 1 + (await ctx.activity('below', [depth]));
    await stage.serve(code, { concurrency: 1, activities: { below } });
    assert.deepEqual(await Promise.all([3, 3].map(below)), [3, 3]);
  });
});
