// A worker's hold on a run: the workflow task that it has now. Each commit ends that task, and may bring the next one.

import type { Connection } from './connection.js';
import { ServerError } from './errors.js';
import { SDK_NAME, toFailure } from './failures.js';
import type { Command, HistoryEvent, Query, QueryResult, Request, WorkflowTask } from './messages.js';

const SDK_METADATA = { sdkName: SDK_NAME, sdkVersion: '0.1.0' };
const STICKY = 2;
const Cause = { workflowWorkerUnhandledFailure: 14, nonDeterministicError: 24 };
/** Later attempts of a failing task are left to time out, which spaces them. Temporal's SDKs do the same. */
export const FAILURES_REPORTED = 3;
const PERSISTENT = { patience: Infinity };

export class Lease {
  /** When the task has arrived. */
  takenAt = Date.now();
  #task: WorkflowTask;
  #lastEventId = 0;

  /** The sticky queue is never polled. Naming one makes the server send only the new events with the next task. */
  constructor(
    private readonly connection: Connection,
    task: WorkflowTask,
    private readonly queues: { name: string; normalName: string },
    private readonly answer: (query: Query) => QueryResult,
  ) {
    this.#task = task;
  }

  /** The task only asks a query, and takes no commit. */
  get isQuery(): boolean {
    return this.#task.query !== undefined;
  }

  async answerQuery(): Promise<undefined> {
    const { taskToken, query = {} } = this.#task;
    const { resultType: completedType, answer: queryResult, errorMessage } = this.answer(query);
    await this.connection.call('RespondQueryTaskCompleted', { taskToken, completedType, queryResult, errorMessage });
  }

  /** The events of the task that no earlier task has had. */
  async newEvents(): Promise<HistoryEvent[]> {
    const { history, workflowExecution: execution } = this.#task;
    const startedEventId = this.isQuery ? Infinity : (this.#task.startedEventId ?? 0);
    let { nextPageToken } = this.#task;
    let events = history?.events ?? [];
    const hasGap = (events[0]?.eventId ?? Infinity) > this.#lastEventId + 1;
    if (hasGap) [events, nextPageToken] = [[], undefined];
    for (let hasMore = hasGap || Boolean(nextPageToken?.length); hasMore; hasMore = Boolean(nextPageToken?.length)) {
      const page = await this.connection.call('GetWorkflowExecutionHistory', { execution, nextPageToken }, PERSISTENT);
      events = events.concat(page.history?.events ?? []);
      nextPageToken = page.nextPageToken;
    }
    const seen = this.#lastEventId;
    this.#lastEventId = startedEventId;
    return events.filter(({ eventId = 0 }) => eventId > seen && eventId <= startedEventId);
  }

  /** Commits, and keeps the run. Without commands, this is a workflow task heartbeat. Returns false if the server gives no new task. */
  async renew(commands: Command[]): Promise<boolean> {
    const stickyAttributes = { workerTaskQueue: { ...this.queues, kind: STICKY }, scheduleToStartTimeout: 1000 };
    const next = await this.#commit({ commands, stickyAttributes, forceCreateNewWorkflowTask: true, returnNewWorkflowTask: true });
    if (!next?.taskToken?.length) return false;
    this.#task = next;
    this.takenAt = Date.now();
    return true;
  }

  /** Commits, and lets go of a run that waits or ends. */
  async release(commands: Command[]): Promise<void> {
    await this.#commit({ commands });
  }

  /** Lets another worker go on at once. */
  async handOver(): Promise<void> {
    await this.#commit({ forceCreateNewWorkflowTask: true });
  }

  async fail(fault: Error): Promise<void> {
    const { taskToken, attempt = 1 } = this.#task;
    if (attempt > FAILURES_REPORTED) return;
    const cause = fault.name === 'ChangedCode' ? Cause.nonDeterministicError : Cause.workflowWorkerUnhandledFailure;
    await this.connection.call('RespondWorkflowTaskFailed', { taskToken, cause, failure: toFailure(fault) }, PERSISTENT);
  }

  async #commit(request: Request<'RespondWorkflowTaskCompleted'>): Promise<WorkflowTask | undefined> {
    const { taskToken, queries } = this.#task;
    request.taskToken = taskToken;
    request.queryResults = queries && Object.fromEntries(Object.entries(queries).map(([id, query = {}]) => [id, this.answer(query)]));
    request.sdkMetadata = SDK_METADATA;
    return (await this.connection.call('RespondWorkflowTaskCompleted', request, PERSISTENT)).workflowTask;
  }
}

/** Whether an error only says that the task is gone: it has timed out, the run has closed, or an event has come before the close. */
export function isLostTask(error: unknown): error is ServerError {
  return error instanceof ServerError && (error.code === 'NOT_FOUND' || error.message.includes('UnhandledCommand'));
}
