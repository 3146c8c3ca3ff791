// A worker's hold on a run: the workflow task that it has now. Each commit ends that task, and may
// bring the next one.

import { randomUUID } from 'node:crypto';
import { DEPLOYMENT_FAULTS, FAILURES_REPORTED } from '../client/status.js';
import { ServerError } from '../errors.js';
import { WAKE_SIGNAL } from '../run/signals.js';
import type { Connection } from '../transport/connection.js';
import { SDK_NAME, toFailure } from '../wire/failures.js';
import type {
  Command,
  HistoryEvent,
  Query,
  QueryResult,
  TaskQueue,
  WorkflowTask,
} from '../wire/messages.js';
import type { Request, Response } from '../wire/rpcs.js';

const SDK_VERSION = '0.1.0';
/** How long a task waits for the worker that has its run cached, or may be running its steps. */
const STICKY_TIMEOUT = 5000;
const Cause = { workflowWorkerUnhandledFailure: 14, nonDeterministicError: 24 };
/** The pauses before a task fails that another worker or a later attempt may well complete. */
const FAILURE_PAUSE = { first: 25, growsAfter: 100, factor: 1.1, max: 5000 };
const PAUSED = 8;
/** Without a page size, the server may refuse a large history, and expect the task to fail. */
const PAGE_SIZE = 256;
const PERSISTENT = { retryFor: Infinity, awaitsNewKey: true };

export interface Execution {
  readonly workflowId: string;
  readonly runId: string;
}

export interface CommitOptions {
  /** The queue for the run's next task, instead of the normal one. */
  stickyQueue?: TaskQueue;
  /** The run gets its next task at once. */
  forcesTask?: boolean;
  /** Follows the worker's identity in the history, where the run's next worker reads it. */
  suffix?: string;
}

type Commit = Request<'RespondWorkflowTaskCompleted'>;

export class Lease {
  readonly execution: Execution;
  /** The earliest time at which the task may have begun. Its way here may have taken long. */
  heldSince: number;
  /** The run's flags, which every commit has. */
  flags: number[] = [];
  /** Answers the queries that come with a task. */
  answer?: (query: Query) => QueryResult;

  constructor(
    private readonly connection: Connection,
    public task: WorkflowTask,
    private readonly stickyQueue: TaskQueue,
  ) {
    const { workflowId = '', runId = '' } = task.workflowExecution ?? {};
    this.execution = { workflowId, runId };
    this.heldSince = Math.min(task.startedTime ?? Infinity, Date.now());
  }

  /** The task's events, if they are exactly those after this one. */
  ownEventsAfter(seen: number): HistoryEvent[] | undefined {
    const events = this.task.history?.events;
    if (events?.[0]?.eventId !== seen + 1) return undefined;
    return events.at(-1)?.eventId === this.task.startedEventId ? events : undefined;
  }

  /** The events after this one, up to the start of the task. Fetches those that the task lacks. */
  async eventsAfter(seen: number): Promise<HistoryEvent[]> {
    const { history, nextPageToken, query, startedEventId = 0 } = this.task;
    let events = history?.events ?? [];
    if (nextPageToken?.length) events = events.concat(await this.#fetch(nextPageToken));
    const first = events[0]?.eventId ?? Infinity;
    if (first > seen + 1) {
      const stored = await this.#fetch();
      events = stored.filter(({ eventId = 0 }) => eventId < first).concat(events);
    }
    const last = query ? Infinity : startedEventId;
    return events.filter(({ eventId = 0 }) => eventId > seen && eventId <= last);
  }

  /**
   * Commits, and keeps the run. Without commands, this is a workflow task heartbeat. Returns false
   * if the server gives no new task. Because of the sticky queue, that task has only new events.
   */
  async renew(commands: Command[], suffix?: string): Promise<boolean> {
    const options = { stickyQueue: this.stickyQueue, forcesTask: true, suffix };
    this.heldSince = Date.now();
    const next = await this.#send(this.#toCommit(commands, options, true));
    if (!next?.taskToken?.length) return false;
    this.task = next;
    return true;
  }

  /** Commits, and lets go of the run. */
  async release(commands: Command[], options: CommitOptions = {}): Promise<void> {
    await this.#send(this.#toCommit(commands, options, false));
  }

  /** Ends a task that only asks a query. */
  async respond({ resultType, answer, errorMessage }: QueryResult): Promise<void> {
    await this.connection.call('RespondQueryTaskCompleted', {
      taskToken: this.task.taskToken,
      completedType: resultType,
      queryResult: answer,
      errorMessage,
    });
  }

  /**
   * Later attempts of a failing task are left to time out, which spaces them. Temporal's SDKs do
   * the same. But a task that another worker or a higher limit may mend is not held so long.
   */
  async fail(fault: Error, stopping: AbortSignal): Promise<void> {
    const { taskToken, attempt = 1 } = this.task;
    if (attempt > FAILURES_REPORTED) {
      if (!DEPLOYMENT_FAULTS.includes(fault.name) && fault.name !== 'HistoryLimit') return;
      const { first, growsAfter, factor, max } = FAILURE_PAUSE;
      const pause = Math.min(first * factor ** Math.max(attempt - growsAfter, 0), max);
      await this.connection.pause(pause, stopping);
    }
    const cause =
      fault.name === 'ChangedCode'
        ? Cause.nonDeterministicError
        : Cause.workflowWorkerUnhandledFailure;
    const request = { taskToken, cause, failure: toFailure(fault) };
    await this.connection.call('RespondWorkflowTaskFailed', request, PERSISTENT);
  }

  /** After the loss of a task. A run without another one has closed, or its steps are finished. */
  async mayComeBack(): Promise<boolean> {
    try {
      const { pendingWorkflowTask, workflowExecutionInfo } = await this.#describe(0);
      return pendingWorkflowTask !== undefined || workflowExecutionInfo?.status === PAUSED;
    } catch (error) {
      return !isLostTask(error);
    }
  }

  /**
   * The server may have given this worker a task in an answer that was lost. That task will time
   * out, so the history must show that the worker is alive.
   */
  async showAlive(): Promise<void> {
    const request = wakeRequest(this.execution);
    await this.connection.call('SignalWorkflowExecution', request).catch(() => {});
  }

  async whilePaused(stopping: AbortSignal): Promise<void> {
    while (!stopping.aborted) {
      const description = await this.#describe(Infinity).catch(() => undefined);
      if (description?.workflowExecutionInfo?.status !== PAUSED) return;
      await this.connection.pause(STICKY_TIMEOUT, stopping);
    }
  }

  #describe(retryFor: number): Promise<Response<'DescribeWorkflowExecution'>> {
    const { execution } = this;
    return this.connection.call('DescribeWorkflowExecution', { execution }, { retryFor });
  }

  async #fetch(nextPageToken?: WorkflowTask['nextPageToken']): Promise<HistoryEvent[]> {
    const pages: HistoryEvent[][] = [];
    do {
      const page = await this.connection.call(
        'GetWorkflowExecutionHistory',
        { execution: this.execution, nextPageToken, maximumPageSize: PAGE_SIZE },
        { ...PERSISTENT, timeout: 30_000 },
      );
      pages.push(page.history?.events ?? []);
      nextPageToken = page.nextPageToken;
    } while (nextPageToken?.length);
    return pages.flat();
  }

  #toCommit(commands: Command[], options: CommitOptions, keepsRun: boolean): Commit {
    const { stickyQueue, forcesTask, suffix = '' } = options;
    return {
      taskToken: this.task.taskToken,
      commands,
      identity: this.connection.identity + suffix,
      stickyAttributes: stickyQueue && {
        workerTaskQueue: stickyQueue,
        scheduleToStartTimeout: STICKY_TIMEOUT,
      },
      returnNewWorkflowTask: keepsRun,
      forceCreateNewWorkflowTask: forcesTask,
      queryResults: this.#queryResults(),
      sdkMetadata: { langUsedFlags: this.flags, sdkName: SDK_NAME, sdkVersion: SDK_VERSION },
    };
  }

  #queryResults(): Record<string, QueryResult> | undefined {
    const { answer, task } = this;
    if (!task.queries || !answer) return undefined;
    const results = Object.entries(task.queries).map(([id, query = {}]) => [id, answer(query)]);
    return Object.fromEntries(results);
  }

  async #send(commit: Commit): Promise<WorkflowTask | undefined> {
    try {
      const answer = await this.connection.call('RespondWorkflowTaskCompleted', commit, PERSISTENT);
      return answer.workflowTask;
    } catch (error) {
      const isPaused = error instanceof ServerError && error.code === 'FAILED_PRECONDITION';
      if (!isPaused || !commit.forceCreateNewWorkflowTask) throw error;
      // A paused run takes the commands, but gives no new task.
      return this.#send({
        ...commit,
        forceCreateNewWorkflowTask: false,
        returnNewWorkflowTask: false,
      });
    }
  }
}

/**
 * Whether an error only says that the task is gone: it has timed out, the run has closed, or an
 * event has come before the close.
 */
export function isLostTask(error: unknown): boolean {
  return (
    error instanceof ServerError &&
    (error.code === 'NOT_FOUND' || error.message.includes('UnhandledCommand'))
  );
}

/** Whether the server has refused a command of a commit. */
export function isRefusal(error: unknown): error is ServerError {
  return error instanceof ServerError && error.code === 'INVALID_ARGUMENT' && !isLostTask(error);
}

export function wakeRequest(workflowExecution: Execution): Request<'SignalWorkflowExecution'> {
  return { workflowExecution, signalName: WAKE_SIGNAL, requestId: randomUUID() };
}

export function reportFault(connection: Connection, { workflowId }: Execution, cause: Error): void {
  const message = `workflow "${workflowId}" cannot go on: ${cause.message}`;
  connection.report(new Error(message, { cause }));
}
