import assert from 'node:assert/strict';
import { test } from 'node:test';
import { markerCommand } from '../dist/run/marker.js';
import { Suspects } from '../dist/worker/crashing-steps.js';
import { IsolationLock } from '../dist/worker/isolation.js';
import { gate, launch, suite, until, untilAborted } from './support.js';

const taskTimeout = '2s';

/** Replaces each worker that ends, until the promise has settled. Returns how many have ended. */
async function countCrashes(stage, promise) {
  for (let crashes = 0; ; crashes++) {
    const { child, exited } = launch(stage, 'crashing.js');
    if (await Promise.race([exited.then(() => true), promise.then(() => false)])) continue;
    child.kill('SIGKILL');
    return crashes;
  }
}

/** A busy machine may add a timeout that is no crash. */
function assertFew(crashes) {
  assert.ok(crashes >= 1 && crashes <= 3, `${crashes} workers have ended`);
}

test('a step that runs for long before each crash is blamed later', () => {
  const step = { number: 1, name: 'export', attempt: 1, retry: { attempts: 1 } };
  const crash = { workflowTaskTimedOut: { timeoutType: 1 } };
  const crashesUntilBlamed = (lifetime) => {
    const history = [crash];
    for (let time = 0; ; time += lifetime) {
      const suspects = new Suspects(new IsolationLock(), 3, () => {});
      suspects.read(history);
      suspects.add(step);
      const marker = suspects.markerFor(step);
      if (marker.failure) return marker.crashes;
      history.push({ eventTime: time, markerRecorded: markerCommand(marker).recordMarker });
      history.push({ eventTime: time + lifetime, workflowTaskCompleted: {} }, crash);
    }
  };
  assert.deepEqual([1000, 3_600_000].map(crashesUntilBlamed), [3, 15]);
});

test('timeouts in a row, as with frozen workers, are one crash of a step', () => {
  const step = { number: 1, name: 'export', attempt: 1, retry: { attempts: 1 } };
  const crash = { workflowTaskTimedOut: { timeoutType: 1 } };
  const history = [];
  for (const expected of [1, 2]) {
    history.push(crash, crash, crash);
    const suspects = new Suspects(new IsolationLock(), 5, () => {});
    suspects.read(history);
    suspects.add(step);
    const marker = suspects.markerFor(step);
    assert.equal(marker.crashes, expected);
    history.push({ markerRecorded: markerCommand(marker).recordMarker });
  }
});

suite('code that ends its process', (it) => {
  it('a step fails after three crashes, and the steps beside it do not', async (stage) => {
    // A task that times out while an innocent step is isolated would count against that step.
    const result = stage.client.run('beside', { id: stage.id, taskTimeout: '4s' });
    assertFew(await countCrashes(stage, result));
    assert.deepEqual(await result, ['fine', 'CrashLoop', 'fine']);
  });

  it('a step with attempts left gets a long pause', async (stage) => {
    await stage.client.start('step', { id: stage.id, args: [5], taskTimeout });
    assertFew(await countCrashes(stage, stage.event('timerStarted')));
    const { state, crashes, retryIn, failure } = (await stage.markers()).at(-1);
    assert.deepEqual([state, crashes, retryIn], ['failed', 3, 600_000]);
    assert.match(failure.message, /3 workers have ended or hung during this step/);
  });

  it('a function leaves its run stuck until it has changed', async (stage) => {
    const handle = await stage.client.start('main', { id: stage.id, taskTimeout });
    const failed = stage.event('workflowTaskFailed');
    assertFew(await countCrashes(stage, failed));
    assert.match((await failed).failure.message, /ran the function of workflow "main"/);
    await stage.serve(async (ctx) => ctx.patched('mended'));
    await stage.event('workflowExecutionCompleted');
    assert.equal(await handle.result(), true);
  });

  it('suspects that need each other get through their isolation', async (stage) => {
    const names = ['step 0', 'step 1'];
    const code = (body) => (ctx) => Promise.all(names.map((name) => stage.step(ctx, name, body)));
    const proxy = await stage.proxy();
    await stage.start(code(untilAborted), { taskTimeout: '3s' }, { address: proxy.address });
    await stage.begun('step 1');
    proxy.stop();
    await stage.worker.stop({ grace: 0 });
    const both = gate();
    await stage.serve(
      code(() => both),
      { maxCrashes: 2 },
    );
    await until(() => stage.ran.length === 4);
    both.open('met');
    assert.deepEqual(await stage.client.handle(stage.id).result(), ['met', 'met']);
  });

  it('a cancelled step whose worker is lost leaves a warning', async (stage) => {
    const code = (ctx) => stage.step(ctx, 'charge', untilAborted);
    const proxy = await stage.proxy();
    await stage.start(code, { taskTimeout: '3s' }, { address: proxy.address });
    await stage.begun('charge');
    proxy.stop();
    const handle = stage.client.handle(stage.id);
    await handle.cancel();
    await stage.serve(code);
    await assert.rejects(handle.result(), { status: 'cancelled' });
    assert.match(String(await stage.warnings()), /^interrupted-step: step "charge" counts as/);
  });

  it('a graceful stop is no crash', async (stage) => {
    const code = (body) => (ctx) => stage.step(ctx, 'long', body);
    await stage.start(code(untilAborted), { taskTimeout: '2m' });
    await stage.begun('long');
    await stage.worker.stop({ grace: 100 });
    await stage.serve(
      code(({ attempt }) => attempt),
      { maxCrashes: 1 },
    );
    assert.equal(await stage.client.handle(stage.id).result(), 1);
  });
});
