// What state a run is in, and when it counts as stuck.

import type { WorkflowFailedError } from '../errors.js';
import type { CallOptions, Connection } from '../transport/connection.js';
import type { StoredError } from '../types.js';
import { SDK_NAME, toError } from '../wire/failures.js';
import type { HistoryEvent } from '../wire/messages.js';
import type { Response } from '../wire/rpcs.js';

export const ExecutionStatus = { running: 1, completed: 2, paused: 8 };
/** A run is stuck from this attempt of a failing workflow task on. */
export const FAILURES_REPORTED = 3;
/** During a rolling deployment, only some workers of a queue have these faults. */
export const DEPLOYMENT_FAULTS: readonly string[] = [
  'UnknownWorkflow',
  'ChangedCode',
  'UnknownMarker',
];
/**
 * A task with such a fault goes from worker to worker. A caller allows this many attempts for each
 * of them, or this many milliseconds, because the pauses between attempts grow.
 */
const PER_WORKER = { attempts: 12, time: 10_000 };
/** This many of the last events are searched for a failed task. Signals may have followed it. */
const RECENT_EVENTS = 50;
const REFUSED_COMMAND = /^(Bad\w+Attributes|Pending\w+LimitExceeded)/;
const WORKFLOW_TASKS = 1;

export interface RunStatus {
  readonly status: 'running' | 'stuck' | 'paused' | 'completed' | WorkflowFailedError['status'];
  /** After continue-as-new, this is the latest run. */
  readonly runId: string;
  /** Why the run is stuck, has failed or was terminated. */
  readonly cause?: StoredError;
}

export type Description = Response<'DescribeWorkflowExecution'>;

/** The run that goes on with the work of a closed one. */
export function nextRunId(close?: HistoryEvent): string | undefined {
  const attributes =
    close?.workflowExecutionContinuedAsNew ??
    close?.workflowExecutionFailed ??
    close?.workflowExecutionTimedOut;
  return attributes?.newExecutionRunId;
}

/** Why a closed run has no result. */
export function failureIn(close: HistoryEvent): Pick<WorkflowFailedError, 'status' | 'cause'> {
  const { workflowExecutionFailed: failed, workflowExecutionTerminated: terminated } = close;
  if (failed) return { status: 'failed', cause: toError(failed.failure) };
  if (!terminated) return { status: close.workflowExecutionCanceled ? 'cancelled' : 'timed out' };
  if (!terminated.reason) return { status: 'terminated' };
  return { status: 'terminated', cause: toError({ message: terminated.reason }) };
}

export function isFailing(run: Description): boolean {
  return (run.pendingWorkflowTask?.attempt ?? 0) >= FAILURES_REPORTED;
}

/** The event with which a worker has last completed or failed a task of the run. */
export async function lastTaskEnd(
  connection: Connection,
  run: Description,
  options?: CallOptions,
): Promise<HistoryEvent | undefined> {
  const { history } = await connection.call(
    'GetWorkflowExecutionHistoryReverse',
    { execution: run.workflowExecutionInfo?.execution, maximumPageSize: RECENT_EVENTS },
    options,
  );
  return history?.events?.find((event) => event.workflowTaskCompleted ?? event.workflowTaskFailed);
}

/** Why no worker can go on with the run, if that is so. */
export async function whyStuck(
  connection: Connection,
  run: Description,
  options?: CallOptions,
): Promise<Error | undefined> {
  if (!isFailing(run)) return undefined;
  const end = await lastTaskEnd(connection, run, options);
  const failure = end?.workflowTaskFailed?.failure;
  const isOfCode = failure?.source === SDK_NAME || REFUSED_COMMAND.test(failure?.message ?? '');
  if (!isOfCode) return undefined;
  const cause = toError(failure);
  if (!DEPLOYMENT_FAULTS.includes(cause.name)) return cause;

  const { pollers = [] } = await connection.call(
    'DescribeTaskQueue',
    { taskQueue: run.executionConfig?.taskQueue, taskQueueType: WORKFLOW_TASKS },
    options,
  );
  const workers = pollers.length;
  if (workers <= 1) return cause;
  const attempts = run.pendingWorkflowTask?.attempt ?? 0;
  const time = Date.now() - (end?.eventTime ?? 0);
  const allHaveTried = attempts > workers * PER_WORKER.attempts || time > workers * PER_WORKER.time;
  return allHaveTried ? cause : undefined;
}

export function isOpen({ status }: { status?: number }): boolean {
  return status === ExecutionStatus.running || status === ExecutionStatus.paused;
}
