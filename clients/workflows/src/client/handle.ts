// What a caller can do with a run.

import { randomUUID } from 'node:crypto';
import { WorkflowFailedError, WorkflowStuckError } from '../errors.js';
import { checkName, checkOptions } from '../options.js';
import { WAKE_SIGNAL } from '../run/signals.js';
import type { CallOptions, Connection } from '../transport/connection.js';
import { whileWaiting } from '../waiting.js';
import type { HistoryEvent } from '../wire/messages.js';
import { pack, unpack } from '../wire/payloads.js';
import { query } from './query.js';
import {
  type Description,
  type RunStatus,
  failureIn,
  isFailing,
  lastTaskEnd,
  nextRunId,
  whyStuck,
} from './status.js';

const CLOSE_EVENT = 2;
const ExecutionStatus = { running: 1, completed: 2, paused: 8 };
/** The deadlines of the long polls. Between two, the caller looks whether the run is stuck. */
const WAIT = { first: 4000, max: 32_000 };

/** The event that has closed a run on this worker, or its fault. Undefined if it goes on. */
export type Ending = HistoryEvent | WorkflowStuckError | undefined;

export interface Handle<Result = unknown> {
  readonly workflowId: string;
  /** Known if this call has started the run. */
  readonly runId?: string | undefined;
  /** Waits for the end of the run, also while the server is away. The signal only ends the wait. */
  result(options?: { signal?: AbortSignal | undefined }): Promise<Result>;
  /** Returns when the signal is on disk. A handler gets all values, and `ctx.signal` the first. */
  signal(name: string, ...values: unknown[]): Promise<void>;
  /** Calls what the run has registered with `ctx.query`, also after its end. It needs a worker. */
  query<Answer = unknown>(name: string, ...args: unknown[]): Promise<Answer>;
  /** The state of the run now. It needs no worker. */
  status(): Promise<RunStatus>;
  cancel(): Promise<void>;
}

export class RunHandle<Result> implements Handle<Result> {
  readonly #connection: Connection;
  #ending?: Promise<Ending>;

  /** `ending` is there if this process drives the run. */
  constructor(
    connection: Connection,
    readonly workflowId: string,
    readonly runId?: string,
    ending?: Promise<Ending>,
  ) {
    this.#connection = connection;
    this.#ending = ending;
  }

  async result(options: { signal?: AbortSignal | undefined } = {}): Promise<Result> {
    checkOptions(options, ['signal'], 'result');
    // A bare AbortSignal has no keys, so it passes the check.
    const signal = options instanceof AbortSignal ? options : options.signal;
    const close = await whileWaiting(this.#awaitClose(signal));
    const completed = close.workflowExecutionCompleted;
    if (completed) {
      return unpack(completed.result, `the result of workflow "${this.workflowId}"`)[0] as Result;
    }
    const { status, cause } = failureIn(close);
    throw new WorkflowFailedError(this.workflowId, status, cause);
  }

  async signal(name: string, ...values: unknown[]): Promise<void> {
    checkName(name, 'the name of a signal');
    if (name === WAKE_SIGNAL) throw new TypeError(`the signal "${name}" is reserved for workers`);
    // A handler in another language may refuse an argument that it does not expect.
    const count = values.findLastIndex((value) => value !== undefined) + 1;
    await this.#connection.call('SignalWorkflowExecution', {
      workflowExecution: { workflowId: this.workflowId },
      signalName: name,
      input: pack(values.slice(0, count), `the value of signal "${name}"`),
      requestId: randomUUID(),
    });
  }

  async query<Answer>(name: string, ...args: unknown[]): Promise<Answer> {
    checkName(name, 'the name of a query');
    return (await whileWaiting(query(this.#connection, this.workflowId, name, args))) as Answer;
  }

  async status(): Promise<RunStatus> {
    const latest = await this.#describe(undefined);
    const isOfThisChain = !this.runId || latest.workflowExecutionInfo?.firstRunId === this.runId;
    return this.#statusOf(isOfThisChain ? latest : await this.#describe(this.runId));
  }

  async cancel(): Promise<void> {
    await this.#connection.call('RequestCancelWorkflowExecution', {
      workflowExecution: { workflowId: this.workflowId },
      requestId: randomUUID(),
    });
  }

  async #statusOf(run: Description): Promise<RunStatus> {
    const { status, execution } = run.workflowExecutionInfo ?? {};
    const runId = execution?.runId ?? '';
    if (status === ExecutionStatus.completed) return { status: 'completed', runId };
    if (status === ExecutionStatus.paused) return { status: 'paused', runId };
    if (status === ExecutionStatus.running) {
      const cause = await whyStuck(this.#connection, run);
      return cause ? { status: 'stuck', cause, runId } : { status: 'running', runId };
    }
    const close = await this.#pollClose(runId);
    const next = nextRunId(close);
    if (close && !next) return { ...failureIn(close), runId };
    return this.#statusOf(await this.#describe(next ?? runId));
  }

  async #awaitClose(signal?: AbortSignal): Promise<HistoryEvent> {
    const ending = signal ? undefined : await this.#ending;
    if (!(ending instanceof WorkflowStuckError)) return ending ?? this.#follow(signal);
    this.#ending = undefined;
    throw ending;
  }

  /** Follows the run's retries and continuations, until the last one has closed. */
  async #follow(signal?: AbortSignal): Promise<HistoryEvent> {
    const persistent = { retryFor: Infinity, signal };
    let { runId } = this;
    let timeout = WAIT.first;
    // Without a run id, the server has not answered yet, and may be at another address.
    let options: CallOptions = runId ? persistent : { signal };
    for (;;) {
      const close = await this.#pollClose(runId, { ...options, timeout, awaitsResult: true });
      options = persistent;
      if (close) {
        runId = nextRunId(close);
        if (!runId) return close;
        continue;
      }
      const run = await this.#describe(runId, options);
      const cause = await whyStuck(this.#connection, run, options);
      if (cause) throw new WorkflowStuckError(this.workflowId, cause);
      if (timeout === WAIT.first) await this.#reportMissingWorker(run, options);
      timeout = isFailing(run) ? WAIT.first : Math.min(timeout * 2, WAIT.max);
    }
  }

  async #reportMissingWorker(run: Description, options: CallOptions): Promise<void> {
    const task = run.pendingWorkflowTask;
    if (!task || task.startedTime || isFailing(run)) return;
    if (await lastTaskEnd(this.#connection, run, options)) return;
    const queue = run.executionConfig?.taskQueue?.name;
    this.#connection.report(new Error(`a run waits for a worker of the task queue "${queue}"`));
  }

  #describe(runId: string | undefined, options?: CallOptions): Promise<Description> {
    const execution = { workflowId: this.workflowId, runId };
    return this.#connection.call('DescribeWorkflowExecution', { execution }, options);
  }

  async #pollClose(runId?: string, options?: CallOptions): Promise<HistoryEvent | undefined> {
    const execution = { workflowId: this.workflowId, runId };
    const { history } = await this.#connection.call(
      'GetWorkflowExecutionHistory',
      { execution, waitNewEvent: true, historyEventFilterType: CLOSE_EVENT },
      options,
    );
    return history?.events?.[0];
  }
}
