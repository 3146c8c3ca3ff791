// Drives one run, from a workflow task until the run waits or ends: it replays the history, runs steps, and commits their outcomes.

import { setImmediate } from 'node:timers/promises';
import type { Attempt } from './attempts.js';
import type { Step } from './calls.js';
import { CancelledError, ClosedError, WorkflowStuckError } from './errors.js';
import { Lease, isLostTask } from './lease.js';
import { Machine } from './machine.js';
import type { Command, HistoryEvent, WorkflowTask } from './messages.js';
import { answer } from './queries.js';
import { waitUntil } from './wait.js';
import type { Host } from './worker.js';

/** When an attempt gets its first marker with the state "running", and how often it gets another. */
const RUNNING_AFTER = 2000;
/** The server ends a task after 30 minutes of heartbeats without commands. */
const RUNNING_EVERY = 300_000;
/** A longer last step gets a commit of its own. */
const SHORT_STEP = 50;
/** The time that the server may need to fire a timer. */
const TIMER_MARGIN = 10;
/** The time that a worker needs to poll again when the server is back. */
const RECONNECT_TIME = 1500;
/** How long after its timeout a lost task may take to come back. The server may first give it to polls whose connection is dead. */
const ADOPTION_MARGIN = 60_000;

/** The event that has closed the run, or its fault. Undefined if it goes on. */
export type Ending = HistoryEvent | WorkflowStuckError | undefined;

type Move = 'work' | 'renew' | 'wait' | 'close' | 'fail' | 'hand over';

export class Driver {
  readonly #machine: Machine;
  readonly #lease: Lease;
  /** The attempts without a final marker, each with the time of its next marker "running". */
  readonly #running = new Map<Step, { attempt: Attempt; markAt: number }>();
  /** Those whose final markers wait for a commit. */
  readonly #recorded: Attempt[] = [];
  #taskTimeout = 0;
  #renewAt = 0;
  #isGivenUp = false;
  #wake?: () => void;

  constructor(private readonly host: Host, task: WorkflowTask) {
    const { workflowId = '', runId = '' } = task.workflowExecution ?? {};
    this.#machine = new Machine({ workflowId, runId, taskQueue: host.taskQueue, bytesMax: host.bytesMax }, host.workflows);
    this.#lease = new Lease(host.connection, task, host.stickyQueue, (query) => answer(query, this.#machine));
  }

  /** Never rejects: after an error, the server gives the run's task to a worker again. */
  async drive(): Promise<Ending> {
    try {
      const events = await this.#lease.newEvents();
      this.#taskTimeout = events[0]?.workflowExecutionStarted?.workflowTaskTimeout || 10_000;
      if (await this.#lease.handBack(events, Math.min(RECONNECT_TIME, this.#taskTimeout / 2))) return undefined;
      await this.#take(events);
      // The server records only a task's first failure. After a timeout, a fault needs a new task, unless the run may be another SDK's.
      const hasTimedOut = events.findLast((event) => event.workflowTaskCompleted ?? event.workflowTaskFailed ?? event.workflowTaskTimedOut)?.workflowTaskTimedOut;
      if (hasTimedOut && !this.#lease.isQuery && this.#machine.fault?.name.startsWith('Unknown') === false && !(await this.#renew([]))) return undefined;
      const ending = this.#lease.isQuery ? await this.#lease.answerQuery() : await this.#advance();
      if (ending || this.#running.size === 0) this.#releaseAttempts(!ending);
      else void this.#lease.whilePaused().then(() => this.#releaseAttempts(true));
      return ending;
    } catch (error) {
      if (!isLostTask(error) && !(error instanceof ClosedError)) this.#report(error as Error);
      this.#releaseAttempts(this.#running.size === 0 || (await this.#lease.mayComeBack()));
      return undefined;
    }
  }

  /** Stops waiting for the attempts that are still running. */
  giveUp(): void {
    this.#isGivenUp = true;
    this.#wake?.();
  }

  async #advance(): Promise<Ending> {
    for (;;) {
      await this.#recordOutcomes();
      const { close, fault, commands } = this.#machine;
      if (close || fault) commands.withdrawAllButMarkers();
      const move = this.#nextMove();
      if (move === 'work') await this.#work();
      else if (move !== 'renew') return this.#letGo(move);
      else if (!(await this.#renew(commands.take()))) return undefined;
    }
  }

  #nextMove(): Move {
    const { close, fault, commands, dueSteps } = this.#machine;
    if (close) return this.#mayClose(close) ? 'close' : 'renew';
    if (!fault && dueSteps.length === 0 && commands.fitOneCommit) return 'wait';
    // A step begins only when all earlier outcomes are on disk.
    if (!commands.isEmpty || Date.now() >= this.#renewAt) return 'renew';
    if (this.#running.size > 0 && !this.#isGivenUp) return 'work';
    if (fault) return 'fail';
    return this.host.isStopping ? 'hand over' : 'work';
  }

  /** If an event has arrived during the task, the server refuses a close, and the markers with it. So they go together only where that is unlikely. */
  #mayClose(close: Command): boolean {
    const { commands, expectsEvents } = this.#machine;
    const isShort = ({ startedAt, endedAt = Infinity }: Attempt): boolean => endedAt - startedAt < SHORT_STEP;
    return commands.isEmpty || (!expectsEvents && commands.hasRoomFor(close) && this.#recorded.every(isShort));
  }

  async #letGo(move: Move): Promise<Ending> {
    const { close, fault, commands, facts } = this.#machine;
    if (fault) {
      this.#report(fault);
      await this.#lease.fail(fault);
      return new WorkflowStuckError(facts.workflowId, fault);
    }
    await this.#lease.release(close ? [...commands.take(), close] : commands.take(), move === 'hand over');
    this.#forgetRecorded();
    return close && closeEvent(close);
  }

  async #renew(commands: Command[]): Promise<boolean> {
    const isHeld = await this.#lease.renew(commands);
    this.#forgetRecorded();
    if (isHeld) await this.#take(await this.#lease.newEvents());
    return isHeld;
  }

  /** The server holds events back until the next commit. So that commit is due when a timer fires, or well before the task times out. */
  async #take(events: HistoryEvent[]): Promise<void> {
    await this.#machine.take(events);
    // If the timer is overdue, the pauses double.
    const untilTimer = Math.abs(this.#machine.timers.nextDue - (events.at(-1)?.eventTime ?? 0)) + TIMER_MARGIN;
    this.#renewAt = Math.min(Date.now() + untilTimer, this.#lease.heldSince + (this.#taskTimeout * 2) / 3);
  }

  /** Begins the steps that are due, and returns when there is something to commit. */
  async #work(): Promise<void> {
    const machine = this.#machine;
    const waiting = machine.fault || this.host.isStopping ? [] : machine.dueSteps.filter((step) => !this.#running.has(step));
    const unbegun = waiting.filter((step) => step.isCancelled && !this.#begin(step));
    for (const step of unbegun) await machine.record(step, { number: step.number, name: step.name, attempt: step.attempt, state: 'cancelled' });
    if (unbegun.length > 0) return;
    for (const step of waiting) if (!step.isCancelled) this.#begin(step);
    for (const [step, { attempt }] of this.#running) if (step.isCancelled) attempt.abort(new CancelledError());
    const until = [...this.#running.values()].reduce((at, { markAt }) => Math.min(at, markAt), this.#renewAt);
    const noneHasEnded = [...this.#running.values()].every(({ attempt }) => attempt.endedAt === undefined);
    if (noneHasEnded) await waitUntil(until, new Promise<void>((resolve) => (this.#wake = resolve)));
    // Attempts that end in the same turn of the event loop share a commit.
    if (this.#running.size > 1) await setImmediate();
    await this.#recordRunning();
  }

  #begin(step: Step): boolean {
    const attempt = this.host.attempts.hold(step, this.#machine.facts);
    if (!attempt) return false;
    this.#running.set(step, { attempt, markAt: Date.now() + RUNNING_AFTER });
    void attempt.ended.then(() => this.#wake?.());
    return true;
  }

  async #recordOutcomes(): Promise<void> {
    const ended = [...this.#running].filter(([, { attempt }]) => attempt.endedAt !== undefined);
    for (const [step, { attempt }] of ended.sort(([, a], [, b]) => Number(a.attempt.endedAt) - Number(b.attempt.endedAt))) {
      if (!(await this.#machine.record(step, attempt.marker(step)))) return;
      this.#running.delete(step);
      this.#recorded.push(attempt);
    }
  }

  async #recordRunning(): Promise<void> {
    for (const [step, running] of this.#running) {
      if (running.attempt.endedAt !== undefined || running.markAt > Date.now()) continue;
      if (await this.#machine.record(step, running.attempt.marker(step))) running.markAt = Date.now() + RUNNING_EVERY;
    }
  }

  #forgetRecorded(): void {
    for (const attempt of this.#recorded.splice(0)) this.host.attempts.release(attempt, 0);
  }

  #releaseAttempts(mayBeAdopted: boolean): void {
    const attempts = [...this.#recorded, ...Array.from(this.#running.values(), ({ attempt }) => attempt)];
    for (const attempt of attempts) this.host.attempts.release(attempt, mayBeAdopted ? this.#taskTimeout + ADOPTION_MARGIN : 0);
  }

  #report(error: Error): void {
    this.host.connection.report(new Error(`workflow "${this.#machine.facts.workflowId}" cannot go on: ${error.message}`, { cause: error }));
  }
}

function closeEvent({ completeWorkflowExecution, failWorkflowExecution, cancelWorkflowExecution }: Command): HistoryEvent {
  return { workflowExecutionCompleted: completeWorkflowExecution, workflowExecutionFailed: failWorkflowExecution, workflowExecutionCanceled: cancelWorkflowExecution };
}
