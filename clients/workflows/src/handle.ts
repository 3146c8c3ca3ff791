// What a caller can do with a run.

import { randomUUID } from 'node:crypto';
import type { Connection } from './connection.js';
import type { Ending } from './driver.js';
import { WorkflowFailedError, WorkflowStuckError } from './errors.js';
import { SDK_NAME, toError } from './failures.js';
import { FAILURES_REPORTED } from './lease.js';
import type { HistoryEvent } from './messages.js';
import { checkName, checkOptions } from './options.js';
import { pack, unpack } from './payloads.js';

const CLOSE_EVENT = 2;
/** The deadlines of the long polls. Between two of them, the caller looks whether the run is stuck. */
const WAIT = { first: 4000, max: 32_000 };
/** So many of the last events are searched for a failed task. Signals may have followed it. */
const RECENT_EVENTS = 50;
const REFUSED_COMMAND = /^(Bad\w+Attributes|Pending\w+LimitExceeded)/;

export interface Handle<Result = unknown> {
  readonly workflowId: string;
  /** Known if this call has started the run. */
  readonly runId?: string;
  /** Waits for the end of the run, also while the server is away. The signal only ends the wait. */
  result(options?: { signal?: AbortSignal }): Promise<Result>;
  signal(name: string, value?: unknown): Promise<void>;
  cancel(): Promise<void>;
}

export class RunHandle<Result> implements Handle<Result> {
  readonly #connection: Connection;
  #ending?: Promise<Ending>;

  /** `ending` is there if this process drives the run. */
  constructor(connection: Connection, readonly workflowId: string, readonly runId?: string, ending?: Promise<Ending>) {
    this.#connection = connection;
    this.#ending = ending;
  }

  async result(options: { signal?: AbortSignal } = {}): Promise<Result> {
    checkOptions(options, ['signal'], 'result');
    const ending = options.signal ? undefined : await this.#ending;
    if (ending instanceof WorkflowStuckError) {
      this.#ending = undefined;
      throw ending;
    }
    return this.#resultIn(ending ?? (await this.#awaitClose(options.signal)));
  }

  async signal(name: string, value?: unknown): Promise<void> {
    checkName(name, 'the name of a signal');
    const input = pack(value === undefined ? [] : [value], `the value of signal "${name}"`);
    await this.#connection.call('SignalWorkflowExecution', { workflowExecution: { workflowId: this.workflowId }, signalName: name, input, requestId: randomUUID() });
  }

  async cancel(): Promise<void> {
    await this.#connection.call('RequestCancelWorkflowExecution', { workflowExecution: { workflowId: this.workflowId }, requestId: randomUUID() });
  }

  /** Follows the run's retries and continuations. */
  async #awaitClose(signal?: AbortSignal): Promise<HistoryEvent> {
    const execution = { workflowId: this.workflowId, runId: this.runId };
    // Without a run id, the server has not answered yet, and may be at another address.
    let patience = this.runId ? Infinity : undefined;
    for (let timeout = WAIT.first; ; timeout = Math.min(timeout * 2, WAIT.max), patience = Infinity) {
      const request = { execution, waitNewEvent: true, historyEventFilterType: CLOSE_EVENT };
      const { history } = await this.#connection.call('GetWorkflowExecutionHistory', request, { timeout, patience, signal, awaitsResult: true });
      const close = history?.events?.[0];
      const next = (close?.workflowExecutionContinuedAsNew ?? close?.workflowExecutionFailed ?? close?.workflowExecutionTimedOut)?.newExecutionRunId;
      if (next) execution.runId = next;
      else if (close) return close;
      else await this.#checkProgress(execution, timeout === WAIT.first, signal);
    }
  }

  async #checkProgress(execution: { workflowId: string }, isFirstLook: boolean, signal?: AbortSignal): Promise<void> {
    const options = { patience: Infinity, signal };
    const { pendingWorkflowTask: task, executionConfig } = await this.#connection.call('DescribeWorkflowExecution', { execution }, options);
    const isFailing = (task?.attempt ?? 0) >= FAILURES_REPORTED;
    if (!isFailing && !(isFirstLook && task && !task.startedTime)) return;
    const { history } = await this.#connection.call('GetWorkflowExecutionHistoryReverse', { execution, maximumPageSize: RECENT_EVENTS }, options);
    const lastEnd = history?.events?.find((event) => event.workflowTaskCompleted ?? event.workflowTaskFailed);
    const failure = lastEnd?.workflowTaskFailed?.failure;
    if (isFailing && (failure?.source === SDK_NAME || REFUSED_COMMAND.test(failure?.message ?? ''))) throw new WorkflowStuckError(this.workflowId, toError(failure));
    if (!isFailing && !lastEnd) this.#connection.report(new Error(`a run waits for a worker of the task queue "${executionConfig?.taskQueue?.name}"`));
  }

  #resultIn(close: HistoryEvent): Result {
    const { workflowExecutionCompleted: completed, workflowExecutionFailed: failed, workflowExecutionTerminated: terminated } = close;
    if (completed) return unpack(completed.result, `the result of workflow "${this.workflowId}"`)[0] as Result;
    if (failed) throw new WorkflowFailedError(this.workflowId, 'failed', toError(failed.failure));
    if (terminated) throw new WorkflowFailedError(this.workflowId, 'terminated', terminated.reason ? toError({ message: terminated.reason }) : undefined);
    throw new WorkflowFailedError(this.workflowId, close.workflowExecutionCanceled ? 'cancelled' : 'timed out');
  }
}
