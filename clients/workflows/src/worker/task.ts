// What a worker does with a workflow task that it has received. It loads the run, and then answers
// a query, hands the run back, or drives it.

import type { Ending } from '../client/handle.js';
import { ClosedError, WorkflowStuckError } from '../errors.js';
import { answer, failedQuery } from '../run/queries.js';
import { HANDS_BACK } from '../run/flags.js';
import type {
  HistoryEvent,
  Query,
  QueryResult,
  TaskQueue,
  WorkflowTask,
} from '../wire/messages.js';
import { Driver, type End, type Past } from './driver.js';
import { formerHolder, mayFollowRestart } from './hand-back.js';
import type { Host, LoadedRun } from './host.js';
import { Lease, isLostTask, reportFault } from './lease.js';
import { cachedRun, newMachine, replay } from './load.js';
import { REPLAY_QUERY, answerReplayQuery } from './replay-query.js';
import { savedOutcomes } from './saved-outcomes.js';
import { type Tail, isCrash, tailOf } from './tail.js';
import { type Verdict, judge } from './crashing-function.js';

/** The time that a worker needs to poll again when the server is back. */
const RECONNECT_TIME = 1500;

export class Task {
  driver?: Driver;
  readonly runId: string;
  readonly #lease: Lease;

  constructor(
    private readonly host: Host,
    task: WorkflowTask,
  ) {
    this.#lease = new Lease(host.connection, task, host.stickyQueue);
    this.runId = this.#lease.execution.runId;
  }

  /** Never rejects: after an error, the server gives the run's task to a worker again. */
  async handle(isReserved: boolean): Promise<Ending> {
    const { permits, connection, stopping } = this.host;
    const { execution, task } = this.#lease;
    const leave = permits.enter(this.runId, () => this.driver?.wake());
    if (isReserved) {
      permits.acquire(this.runId);
      permits.endReservation();
    }
    try {
      const end = await (task.query ? this.#query(task.query) : this.#execute()).finally(leave);
      if (!end?.fault) return end?.close;
      reportFault(connection, execution, end.fault);
      await this.#lease.fail(end.fault, stopping);
      return new WorkflowStuckError(execution.workflowId, end.fault);
    } catch (error) {
      const isExpected = isLostTask(error) || error instanceof ClosedError;
      if (!isExpected) reportFault(connection, execution, error as Error);
      return undefined;
    }
  }

  async #query(query: Query): Promise<undefined> {
    const lease = this.#lease;
    const driver = this.host.driverOf(this.runId);
    const held = await driver?.queries.answer(() => this.#answer(query, driver.run));
    if (held) return void (await lease.respond(held));
    const cached = cachedRun(this.host, lease);
    await lease.respond(cached ? this.#answer(query, cached) : await this.#replayAndAnswer(query));
  }

  async #replayAndAnswer(query: Query): Promise<QueryResult> {
    const history = await this.#lease.eventsAfter(0);
    const { fault } = this.#judge(history, tailOf(history));
    if (fault) return failedQuery(fault);
    if (query.queryType === REPLAY_QUERY) {
      return answerReplayQuery(newMachine(this.host, this.#lease.execution), history);
    }
    return this.#answer(query, await replay(this.host, this.#lease.execution, history));
  }

  #answer(query: Query, { machine }: LoadedRun): QueryResult {
    const fault = this.host.lateFaults.of(this.runId);
    return fault ? failedQuery(fault) : answer(query, machine);
  }

  async #execute(): Promise<End> {
    const cached = cachedRun(this.host, this.#lease);
    if (cached) {
      this.#attach(cached);
      return this.#drive(cached);
    }
    const history = await this.#lease.eventsAfter(0);
    const tail = tailOf(history);
    const { fault, suffix } = this.#judge(history, tail);
    if (fault) return { fault };
    const run = suffix
      ? await this.#replayInIsolation(history, suffix)
      : await replay(this.host, this.#lease.execution, history);
    if (!run) return undefined;
    this.#attach(run);
    const holder = formerHolder(tail, this.host.stickyQueue, this.host.connection.unavailableAt);
    if (holder && this.#mayRunElsewhere(run)) return this.#handBack(holder, run, tail);
    this.#restoreAttempts(run, history);
    return this.#drive(run, { history, tail });
  }

  #restoreAttempts({ machine }: LoadedRun, history: readonly HistoryEvent[]): void {
    const saved = savedOutcomes(history);
    if (saved.size === 0) return;
    for (const step of machine.dueSteps) this.host.attempts.restore(step, machine.facts, saved);
  }

  /** Each commit of the lease then has the run's flags, and answers the task's queries. */
  #attach(run: LoadedRun): void {
    this.#lease.flags = run.machine.flags;
    this.#lease.answer = (query) => this.#answer(query, run);
  }

  /** Queries and late faults wait for the run's driver, so one exists only if it runs. */
  #drive(run: LoadedRun, past?: Past): Promise<End> {
    this.driver = new Driver(this.host, this.#lease, run);
    return this.driver.drive(past);
  }

  #mayRunElsewhere({ machine }: LoadedRun): boolean {
    const { dueSteps, facts, fault } = machine;
    if (fault) return fault.name !== 'UnknownMarker';
    return dueSteps.length > 0 && !dueSteps.some((step) => this.host.attempts.has(step, facts));
  }

  async #handBack(stickyQueue: TaskQueue, run: LoadedRun, tail: Tail): Promise<undefined> {
    // The server passes over a sticky queue whose worker has not connected again yet.
    if (mayFollowRestart(tail)) {
      await this.host.connection.pause(Math.min(RECONNECT_TIME, run.taskTimeout / 2));
    }
    await this.#lease.release([], { stickyQueue, forcesTask: true, suffix: HANDS_BACK });
  }

  #judge(history: readonly HistoryEvent[], tail: Tail): Verdict {
    const { workflows, lostTasks, maxCrashes } = this.host;
    // A worker that has outlived the loss of the task knows that the code was only slow.
    if (!tail.ends.some(isCrash) || lostTasks.get(this.runId)) return {};
    const workflow = workflows.get(history[0]?.workflowExecutionStarted?.workflowType?.name ?? '');
    return workflow ? judge(tail, this.#lease.task.attempt ?? 1, workflow, maxCrashes) : {};
  }

  /**
   * Replays between two empty commits, which say nothing about what the code has decided. Returns
   * nothing if the run has been paused.
   */
  async #replayInIsolation(
    history: readonly HistoryEvent[],
    suffix: string,
  ): Promise<LoadedRun | undefined> {
    const { isolation, lostTasks } = this.host;
    const lease = this.#lease;
    const ticket = await isolation.acquireNext();
    try {
      if (!(await lease.renew([], suffix + HANDS_BACK))) return undefined;
      const events = history.concat(await lease.eventsAfter(history.at(-1)?.eventId ?? 0));
      const run = await replay(this.host, lease.execution, events);
      // The task may have timed out during the replay.
      lostTasks.set(this.runId, {});
      return (await lease.renew([], HANDS_BACK)) ? run : undefined;
    } finally {
      isolation.release(ticket);
    }
  }
}
