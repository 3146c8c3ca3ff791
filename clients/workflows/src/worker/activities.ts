// Runs one attempt of an activity.

import { randomUUID } from 'node:crypto';
import { ClosedError } from '../errors.js';
import { type ActivityInfo, currentScope, inScope } from '../run/scope.js';
import { quoted } from '../run/warnings.js';
import { tracerOf } from '../tracing.js';
import type { ActivityTask, Failure } from '../wire/messages.js';
import { unpack } from '../wire/payloads.js';
import { Heartbeats } from './heartbeats.js';
import type { Host } from './host.js';
import { isLostTask } from './lease.js';
import { type Outcome, failedWith, outcomeOf, reportMinifiedClass } from './outcome.js';
import type { Permits } from './permits.js';
import { reportingScope } from './rejections.js';
import { pauseAfter } from './retries.js';

export type Activity = (...args: never) => unknown;
type Activities = ReadonlyMap<string, Activity>;

/** The attempt of the activity that calls this. */
export function activityInfo(): ActivityInfo {
  const info = currentScope()?.activity?.info;
  if (!info) throw new TypeError('activityInfo() works only in an activity that a worker runs');
  return info;
}

/** Never rejects. It takes over the permit that the task's poll has reserved. */
export async function runActivity(
  host: Host,
  activities: Activities,
  task: ActivityTask,
  permits: Permits,
): Promise<void> {
  const claimId = randomUUID();
  const leave = permits.enter(claimId, () => {});
  permits.acquire(claimId);
  permits.endReservation();
  await runAttempt(host, activities, task, claimId).finally(leave);
}

async function runAttempt(
  { connection, server: { bytesMax }, taskQueue, givenUp }: Host,
  activities: Activities,
  task: ActivityTask,
  claimId: string,
): Promise<void> {
  const label = `activity "${task.activityType?.name}"`;
  const report = (cause: Error): void => {
    if (isLostTask(cause) || cause instanceof ClosedError) return;
    const what = `the server has not taken a report of ${label}`;
    connection.report(new Error(`${what}: ${cause.message}`, { cause }));
  };
  const heartbeats = new Heartbeats(connection, task, report);
  const info = {
    attempt: task.attempt ?? 1,
    get signal() {
      return heartbeats.signal;
    },
  };
  const { workflowId = '', runId = '' } = task.workflowExecution ?? {};
  const scope = reportingScope(connection, { workflowId, runId, taskQueue, bytesMax }, label);
  const code = (): unknown => tracerOf(task.header)(() => invoke(activities, task));
  const work = inScope({ ...scope, activity: { info, claimId } }, () =>
    outcomeOf(code, label, bytesMax, true),
  );
  const outcome = await unlessGivenUp(work, givenUp, heartbeats);
  heartbeats.stop();
  reportMinifiedClass(connection, outcome);
  const { result } = outcome;
  const end = result ? 'Completed' : heartbeats.isCancelled ? 'Canceled' : 'Failed';
  const request = { taskToken: task.taskToken, result, failure: withRetryDelay(outcome, task) };
  const options = { retryFor: Infinity, awaitsNewKey: true };
  await connection.call(`RespondActivityTask${end}`, request, options).catch(report);
}

/**
 * An attempt that outlasts the grace of a stop fails at once, so that its retry need not wait for a
 * timeout.
 */
function unlessGivenUp(
  work: Promise<Outcome>,
  givenUp: AbortSignal,
  heartbeats: Heartbeats,
): Promise<Outcome> {
  return new Promise((resolve) => {
    const giveUp = (): void => {
      const error = Object.assign(new Error('the worker has stopped'), { retryAfter: '1ms' });
      resolve(failedWith(error));
      heartbeats.abort(error);
    };
    givenUp.addEventListener('abort', giveUp);
    void work.then(resolve).then(() => givenUp.removeEventListener('abort', giveUp));
  });
}

function invoke(activities: Activities, { activityType, input }: ActivityTask): unknown {
  const name = activityType?.name ?? '';
  const activity = activities.get(name);
  if (!activity) {
    throw new Error(`the worker has no activity "${name}"; it has ${quoted(activities.keys())}`);
  }
  return activity(...(unpack(input, `the input of activity "${name}"`) as never));
}

/** The server retries an activity, so the failure tells it the error's `retryAfter`. */
function withRetryDelay({ failure, error }: Outcome, task: ActivityTask): Failure | undefined {
  if (!failure) return undefined;
  const { attempt = 1, retryPolicy = {} } = task;
  const {
    initialInterval = 1000,
    backoffCoefficient = 2,
    maximumInterval = Infinity,
  } = retryPolicy;
  const usual = Math.ceil(
    Math.min(initialInterval * backoffCoefficient ** (attempt - 1), maximumInterval),
  );
  const nextRetryDelay = pauseAfter(error, usual);
  if (nextRetryDelay === usual) return failure;
  return {
    ...failure,
    applicationFailureInfo: { ...failure.applicationFailureInfo, nextRetryDelay },
  };
}
