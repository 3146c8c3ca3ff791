// A worker's hold on a run: the workflow task that it has now. Each commit ends that task, and may bring the next one.

import { type Connection, IDENTITY } from './connection.js';
import { ServerError } from './errors.js';
import { SDK_NAME, toFailure } from './failures.js';
import type { Command, HistoryEvent, Query, QueryResult, Request, TaskQueue, WorkflowTask } from './messages.js';

const SDK_METADATA = { sdkName: SDK_NAME, sdkVersion: '0.1.0' };
/** How long a task that a restart of the server has lost waits for this worker, which may be running its steps. */
const STICKY_TIMEOUT = 5000;
const HANDS_BACK = ' (hands back)';
const Cause = { workflowWorkerUnhandledFailure: 14, nonDeterministicError: 24 };
/** Later attempts of a failing task are left to time out, which spaces them. Temporal's SDKs do the same. */
export const FAILURES_REPORTED = 3;
const PAUSED = 8;
const PERSISTENT = { patience: Infinity };

export class Lease {
  /** The earliest time at which the task may have begun. Its way here may have taken longer than its timeout. */
  heldSince: number;
  /** The task only asks a query, and takes no commit. */
  readonly isQuery: boolean;
  #task: WorkflowTask;
  #lastEventId = 0;

  /** Naming a sticky queue makes the server send only the new events with the next task. */
  constructor(private readonly connection: Connection, task: WorkflowTask, private readonly stickyQueue: TaskQueue, private readonly answer: (query: Query) => QueryResult) {
    this.#task = task;
    this.isQuery = task.query !== undefined;
    this.heldSince = Math.min(task.startedTime ?? Infinity, Date.now());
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
      const page = await this.connection.call('GetWorkflowExecutionHistory', { execution, nextPageToken }, { ...PERSISTENT, timeout: 30_000 });
      events = events.concat(page.history?.events ?? []);
      nextPageToken = page.nextPageToken;
    }
    const seen = this.#lastEventId;
    this.#lastEventId = startedEventId;
    return events.filter(({ eventId = 0 }) => eventId > seen && eventId <= startedEventId);
  }

  /** Commits, and keeps the run. Without commands, this is a workflow task heartbeat. Returns false if the server gives no new task. */
  async renew(commands: Command[]): Promise<boolean> {
    const stickyAttributes = { workerTaskQueue: this.stickyQueue, scheduleToStartTimeout: STICKY_TIMEOUT };
    this.heldSince = Date.now();
    const next = await this.#commit({ commands, stickyAttributes, forceCreateNewWorkflowTask: true, returnNewWorkflowTask: true }).catch((error) => {
      // A paused run takes the commands, but gives no new task.
      if (!(error instanceof ServerError && error.code === 'FAILED_PRECONDITION')) throw error;
      return this.#commit({ commands, stickyAttributes });
    });
    if (!next?.taskToken?.length) return false;
    this.#task = next;
    return true;
  }

  /** Commits, and lets go of the run. After a hand-over, another worker goes on at once. */
  async release(commands: Command[], isHandOver: boolean): Promise<void> {
    await this.#commit({ commands, forceCreateNewWorkflowTask: isHandOver });
  }

  /** If the server has lost another worker's task, that worker may still be running steps. It gets the run back once, after a pause in which it can connect again. */
  async handBack(events: readonly HistoryEvent[], pause: number): Promise<boolean> {
    const queue = events.findLast((event) => event.workflowTaskScheduled)?.workflowTaskScheduled?.taskQueue;
    const lastWorker = events.findLast((event) => event.workflowTaskCompleted)?.workflowTaskCompleted?.identity;
    if (this.isQuery || !queue || queue.kind !== this.stickyQueue.kind || queue.name === this.stickyQueue.name || lastWorker?.endsWith(HANDS_BACK)) return false;
    await this.connection.pause(pause);
    await this.#commit({ identity: IDENTITY + HANDS_BACK, stickyAttributes: { workerTaskQueue: queue, scheduleToStartTimeout: STICKY_TIMEOUT }, forceCreateNewWorkflowTask: true });
    return true;
  }

  /** After the loss of a task. If the run has no other one, it has closed, or another worker has finished its steps. */
  async mayComeBack(): Promise<boolean> {
    const described = this.connection.call('DescribeWorkflowExecution', { execution: this.#task.workflowExecution }, { patience: 0 });
    return described.then(({ pendingWorkflowTask }) => pendingWorkflowTask !== undefined, (error) => !isLostTask(error));
  }

  async whilePaused(): Promise<void> {
    const describe = () => this.connection.call('DescribeWorkflowExecution', { execution: this.#task.workflowExecution }, PERSISTENT).catch(() => undefined);
    while ((await describe())?.workflowExecutionInfo?.status === PAUSED) await this.connection.pause(STICKY_TIMEOUT);
  }

  async fail(fault: Error): Promise<void> {
    const { taskToken, attempt = 1 } = this.#task;
    if (attempt > FAILURES_REPORTED) return;
    const cause = fault.name === 'ChangedCode' ? Cause.nonDeterministicError : Cause.workflowWorkerUnhandledFailure;
    await this.connection.call('RespondWorkflowTaskFailed', { taskToken, cause, failure: toFailure(fault) }, PERSISTENT);
  }

  async #commit(request: Request<'RespondWorkflowTaskCompleted'>): Promise<WorkflowTask | undefined> {
    const { taskToken, queries } = this.#task;
    const queryResults = queries && Object.fromEntries(Object.entries(queries).map(([id, query = {}]) => [id, this.answer(query)]));
    Object.assign(request, { taskToken, queryResults, sdkMetadata: SDK_METADATA });
    return (await this.connection.call('RespondWorkflowTaskCompleted', request, PERSISTENT)).workflowTask;
  }
}

/** Whether an error only says that the task is gone: it has timed out, the run has closed, or an event has come before the close. */
export function isLostTask(error: unknown): boolean {
  return error instanceof ServerError && (error.code === 'NOT_FOUND' || error.message.includes('UnhandledCommand'));
}
