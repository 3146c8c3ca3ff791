import assert from 'node:assert/strict';
import { test } from 'node:test';
import { activityInfo, cancelled, CompleteAsyncError, heartbeat } from '@temporalio/activity';
import { ActivityNotFoundError, WorkflowFailedError } from '@temporalio/client';
import { ActivityFailure, ApplicationFailure, TimeoutFailure } from '@temporalio/common';
import { Gate, Stage, until } from '../stage';
import { activityRuns, cancelActivity, runActivity } from '../workflows';

const stage = Stage.forThisFile();
const fast = { initialInterval: 1, maximumInterval: 1 };

test('an activity is retried until it succeeds', async () => {
  const flaky = async () => {
    const { attempt } = activityInfo();
    if (attempt < 3) throw new Error(`attempt ${attempt}`);
    return attempt;
  };
  await stage.withWorker({ activities: { flaky } }, async (taskQueue) => {
    assert.equal(await stage.execute(runActivity, taskQueue, { args: ['flaky', { retry: fast }] }), 3);
  });
});

test('a non-retryable failure ends the activity and keeps its details', async () => {
  let attempts = 0;
  const fails = async () => {
    attempts += 1;
    throw ApplicationFailure.create({ message: 'broken', type: 'Broken', details: [{ part: 'wheel' }] });
  };
  await stage.withWorker({ activities: { fails } }, async (taskQueue) => {
    const retry = { ...fast, nonRetryableErrorTypes: ['Broken'] };
    await assert.rejects(stage.execute(runActivity, taskQueue, { args: ['fails', { retry }] }), (error: unknown) => {
      assert(error instanceof WorkflowFailedError && error.cause instanceof ActivityFailure);
      assert(error.cause.cause instanceof ApplicationFailure);
      assert.deepEqual([error.cause.cause.type, error.cause.cause.details], ['Broken', [{ part: 'wheel' }]]);
      assert.equal(error.cause.retryState, 'NON_RETRYABLE_FAILURE');
      return true;
    });
  });
  assert.equal(attempts, 1);
});

test('an attempt that takes too long times out, and the next one gets the last heartbeat', async () => {
  const slowAtFirst = async () => {
    // On a busy machine, an attempt may time out before its heartbeat arrives.
    const { heartbeatDetails } = activityInfo();
    if (heartbeatDetails) return heartbeatDetails;
    heartbeat('half way');
    await cancelled().catch(() => undefined);
    return 'too late';
  };
  await stage.withWorker({ activities: { slowAtFirst } }, async (taskQueue) => {
    const options = { heartbeatTimeout: 500, retry: fast };
    const result = await stage.execute(runActivity, taskQueue, { args: ['slowAtFirst', options] });
    assert.equal(result, 'half way');
  });
});

test('an activity without a worker times out', () =>
  stage.withWorker({}, async (taskQueue) => {
    const options = { scheduleToStartTimeout: 1, taskQueue: `${taskQueue}-nobody` };
    await assert.rejects(stage.execute(runActivity, taskQueue, { args: ['x', options] }), (error: unknown) => {
      assert(error instanceof WorkflowFailedError && error.cause instanceof ActivityFailure);
      assert(error.cause.cause instanceof TimeoutFailure);
      return error.cause.cause.timeoutType === 'SCHEDULE_TO_START';
    });
  }));

test('a heartbeat tells an activity that it is cancelled', async () => {
  const waits = async (workflowId: string) => {
    heartbeat();
    await stage.client.workflow.getHandle(workflowId).signal(activityRuns);
    const beating = setInterval(() => heartbeat(), 20);
    await cancelled().finally(() => clearInterval(beating));
  };
  await stage.withWorker({ activities: { waits }, maxHeartbeatThrottleInterval: 20 }, async (taskQueue) => {
    assert.equal(await stage.execute(cancelActivity, taskQueue, { args: ['waits'] }), 'canceled');
  });
});

test('a cancelled activity may still complete', async () => {
  const waits = async (workflowId: string) => {
    heartbeat();
    await stage.client.workflow.getHandle(workflowId).signal(activityRuns);
    const beating = setInterval(() => heartbeat(), 20);
    await cancelled().catch(() => clearInterval(beating));
    return 'the work';
  };
  await stage.withWorker({ activities: { waits }, maxHeartbeatThrottleInterval: 20 }, async (taskQueue) => {
    assert.equal(await stage.execute(cancelActivity, taskQueue, { args: ['waits'] }), 'completed with the work');
  });
});

test('a client completes an activity by its token', async () => {
  const token = new Gate<Uint8Array>();
  const later = async () => {
    token.open(activityInfo().taskToken);
    throw new CompleteAsyncError();
  };
  await stage.withWorker({ activities: { later } }, async (taskQueue) => {
    const handle = await stage.start(runActivity, taskQueue, { args: ['later'] });
    const client = stage.client.activity;
    await client.heartbeat(await token.opened, 'still there');
    await client.complete(await token.opened, 'from outside');
    assert.equal(await handle.result(), 'from outside');
    await assert.rejects(client.complete(await token.opened, 'again'), ActivityNotFoundError);
  });
});

test('a client fails an activity by its ids', async () => {
  const begun = new Gate<string>();
  const later = async () => {
    begun.open(activityInfo().activityId);
    throw new CompleteAsyncError();
  };
  await stage.withWorker({ activities: { later } }, async (taskQueue) => {
    const retry = { maximumAttempts: 1 };
    const handle = await stage.start(runActivity, taskQueue, { args: ['later', { retry }] });
    const full = { workflowId: handle.workflowId, activityId: await begun.opened };
    await stage.client.activity.fail(full, new Error('given up'));
    await assert.rejects(handle.result(), (error: unknown) => {
      assert(error instanceof WorkflowFailedError && error.cause instanceof ActivityFailure);
      return error.cause.cause?.message === 'given up';
    });
  });
});

test('the description shows an activity that waits for its next attempt', async () => {
  const fails = async () => {
    throw new Error('not today');
  };
  await stage.withWorker({ activities: { fails } }, async (taskQueue) => {
    const retry = { initialInterval: '1 hour' } as const;
    const handle = await stage.start(runActivity, taskQueue, { args: ['fails', { retry }] });
    const pending = await until(async () => {
      const [found] = (await handle.describe()).raw.pendingActivities ?? [];
      return found?.lastFailure && found;
    });
    assert.deepEqual([pending.lastFailure?.message, pending.attempt], ['not today', 2]);
  });
});
