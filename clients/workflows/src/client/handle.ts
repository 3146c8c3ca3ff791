// What a caller can do with a run.

import { randomUUID } from 'node:crypto';
import { WorkflowFailedError, WorkflowStuckError } from '../errors.js';
import { type Named, checkOptions, nameOf } from '../options.js';
import { WAKE_SIGNAL } from '../run/signals.js';
import { type CallOptions, type Connection, hasCode } from '../transport/connection.js';
import { whileWaiting } from '../waiting.js';
import type { HistoryEvent, Payload } from '../wire/messages.js';
import { pack, unpack } from '../wire/payloads.js';
import type { QueryDefinition, SignalDefinition } from '../workflow.js';
import { query } from './query.js';
import {
  type Description,
  ExecutionStatus,
  type RunStatus,
  failureIn,
  isFailing,
  lastTaskEnd,
  nextRunId,
  whyStuck,
} from './status.js';

const CLOSE_EVENT = 2;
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
  signal<Values extends unknown[]>(
    signal: SignalDefinition<Values>,
    ...values: NoInfer<Values>
  ): Promise<void>;
  signal(name: string, ...values: unknown[]): Promise<void>;
  /** Calls what the run has registered with `ctx.query`, also after its end. It needs a worker. */
  query<Answer, Args extends unknown[]>(
    query: QueryDefinition<Answer, Args>,
    ...args: NoInfer<Args>
  ): Promise<Answer>;
  query<Answer = unknown>(name: string, ...args: unknown[]): Promise<Answer>;
  /** The state of the run now. It needs no worker. */
  status(): Promise<RunStatus>;
  /** Asks the run to cancel, and does not wait for its end. */
  cancel(): Promise<void>;
  /** Ends the run at once, without its clean-up. */
  terminate(reason?: string): Promise<void>;
}

/** The run of a handle. Without one, the handle is for whichever run has the workflow id. */
interface Origin {
  /** Set if the caller has started the run. */
  runId?: string;
  joinedRunId?: string;
  /** All runs that follow from it by a continue-as-new, a retry or a reset have this too. */
  firstRunId?: string;
  /** It is there if this process drives the run. */
  ending?: Promise<Ending>;
}

export function packSignal(
  signal: Named,
  values: unknown[],
): { signalName: string; input: Payload[] } {
  const signalName = nameOf(signal, 'the name of a signal');
  if (signalName === WAKE_SIGNAL) {
    throw new TypeError(`the signal "${signalName}" is reserved for workers`);
  }
  // A handler in another language may refuse an argument that it does not expect.
  const count = values.findLastIndex((value) => value !== undefined) + 1;
  return { signalName, input: pack(values.slice(0, count), `the value of signal "${signalName}"`) };
}

export class RunHandle<Result> implements Handle<Result> {
  readonly runId?: string;
  readonly #connection: Connection;
  readonly #firstRunId?: string;
  /** The latest of its runs that it knows. */
  #knownRunId?: string;
  #ending?: Promise<Ending>;

  constructor(
    connection: Connection,
    readonly workflowId: string,
    origin: Origin = {},
  ) {
    this.runId = origin.runId;
    this.#connection = connection;
    this.#firstRunId = origin.firstRunId;
    this.#knownRunId = origin.runId ?? origin.joinedRunId;
    this.#ending = origin.ending;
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

  async signal(signal: Named, ...values: unknown[]): Promise<void> {
    const request = { ...packSignal(signal, values), requestId: randomUUID() };
    for (;;) {
      const workflowExecution = { workflowId: this.workflowId, runId: this.#knownRunId };
      try {
        await this.#connection.call('SignalWorkflowExecution', { ...request, workflowExecution });
        return;
      } catch (error) {
        const mayHaveSuccessor = hasCode(error, 'NOT_FOUND') && workflowExecution.runId;
        if (!mayHaveSuccessor || (await this.#latestRunId()) === workflowExecution.runId) {
          throw error;
        }
      }
    }
  }

  async query<Answer>(named: Named, ...args: unknown[]): Promise<Answer> {
    const name = nameOf(named, 'the name of a query');
    const execution = {
      workflowId: this.workflowId,
      runId: this.#knownRunId && (await this.#latestRunId()),
    };
    return (await whileWaiting(query(this.#connection, execution, name, args))) as Answer;
  }

  async status(): Promise<RunStatus> {
    return this.#statusOf(await this.#describeLatest());
  }

  async cancel(): Promise<void> {
    const request = { ...this.#chain(), requestId: randomUUID() };
    await this.#unlessClosed(this.#connection.call('RequestCancelWorkflowExecution', request));
  }

  async terminate(reason?: string): Promise<void> {
    if (reason !== undefined && typeof reason !== 'string') {
      throw new TypeError('the reason must be a text');
    }
    await this.#unlessClosed(
      this.#connection.call('TerminateWorkflowExecution', { ...this.#chain(), reason }),
    );
  }

  #chain(): { workflowExecution: { workflowId: string }; firstExecutionRunId?: string } {
    return {
      workflowExecution: { workflowId: this.workflowId },
      firstExecutionRunId: this.#firstRunId,
    };
  }

  /** The server also answers NOT_FOUND for a run that has closed, which needs nothing more. */
  async #unlessClosed(call: Promise<unknown>): Promise<void> {
    try {
      await call;
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error;
      if (!this.#firstRunId) await this.#describe(undefined);
    }
  }

  async #latestRunId(): Promise<string | undefined> {
    return (await this.#describeLatest()).workflowExecutionInfo?.execution?.runId;
  }

  /** The last of the handle's runs. A later run that only has the same id is none of them. */
  async #describeLatest(): Promise<Description> {
    let run = await this.#describe(undefined);
    if (!this.#knownRunId) return run;
    if (run.workflowExecutionInfo?.firstRunId !== this.#firstRunId) {
      let runId: string | undefined = this.#knownRunId;
      for (; runId; runId = nextRunId(await this.#pollClose(runId))) {
        run = await this.#describe(runId);
      }
    }
    this.#knownRunId = run.workflowExecutionInfo?.execution?.runId;
    return run;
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
    let runId = this.#knownRunId;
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
