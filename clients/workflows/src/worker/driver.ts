// Drives a loaded run until it waits or ends: decides when steps begin, and when to commit.

import { setImmediate } from 'node:timers/promises';
import { ServerError } from '../errors.js';
import { DELAY_MAX } from '../options.js';
import { HANDS_BACK } from '../run/flags.js';
import type { Command, HistoryEvent } from '../wire/messages.js';
import { BufferedEvents } from './buffered-events.js';
import { CACHES } from './hand-back.js';
import { HeldQueries } from './held-queries.js';
import type { Host, LoadedRun } from './host.js';
import { type Lease, isRefusal } from './lease.js';
import { newMachine } from './load.js';
import { Renewal } from './renewal.js';
import { saveOutcome } from './saved-outcomes.js';
import { Steps } from './steps.js';
import type { Tail } from './tail.js';
import { Sleeper } from './wait.js';

/** After a restart of the server, a lost task usually comes back within this time. */
const ADOPTION_TIME = 500;
/** A lost task may come back this long after its timeout, if it first goes to dead polls. */
const ADOPTION_MARGIN = 60_000;
/** How long a cancelled run that waits for no call has to show that it awaits I/O. */
const STRANDED_TIME = 2000;
/** After a short wait for a permit, a run looks for new events. After a long one, it leaves. */
const PERMIT_WAIT = { short: 100, long: 5000 };
/** A run with fewer events is replayed at each wake, and so never waits for a worker that died. */
const CACHED_FROM = 100;

/** The event that has closed the run, or the fault with which its task must fail. */
export type End = { close?: HistoryEvent; fault?: Error } | undefined;

/** The history that a run has just replayed. */
export interface Past {
  history: readonly HistoryEvent[];
  tail: Tail;
}

type Move = 'work' | 'renew' | 'rest' | 'close' | 'fail' | 'hand over';

export class Driver {
  /** False once it has decided on its last commit, and will not check the run again. */
  canBeWoken = true;
  readonly #sleeper = new Sleeper();
  readonly wake = this.#sleeper.wake;
  readonly queries = new HeldQueries();
  readonly #steps: Steps;
  readonly #buffered: BufferedEvents;
  readonly #runId: string;
  readonly #renewal: Renewal;
  #strandedSince = Infinity;
  #lacksPermitSince = Infinity;
  #isGivenUp = false;
  #hasLostTask = false;

  constructor(
    private readonly host: Host,
    private readonly lease: Lease,
    readonly run: LoadedRun,
  ) {
    this.#steps = new Steps(host, run, this.wake);
    this.#renewal = new Renewal(lease, run);
    this.#buffered = new BufferedEvents(host, lease, () => {
      this.#renewal.dueAt = 0;
      this.wake();
    });
    this.#runId = lease.execution.runId;
  }

  async drive(past?: Past): Promise<End> {
    let mayGoOn = true;
    try {
      await this.#prepare(past);
      const end = await this.#advance();
      mayGoOn = !end || end.fault !== undefined;
      return end;
    } catch (error) {
      this.host.lostTasks.set(this.#runId, { refusal: isRefusal(error) ? error : undefined });
      this.#hasLostTask = error instanceof ServerError && error.code === 'NOT_FOUND';
      mayGoOn = this.#steps.running === 0 || (await this.lease.mayComeBack());
      throw error;
    } finally {
      this.canBeWoken = false;
      this.queries.close();
      this.#releaseSteps(mayGoOn);
    }
  }

  /** Stops waiting for the attempts that are still running. */
  giveUp(): void {
    this.#isGivenUp = true;
    this.wake();
  }

  async #prepare(past?: Past): Promise<void> {
    const isUpToDate = past && this.run.budget.lastEventId === this.lease.task.startedEventId;
    if (isUpToDate) this.#renewal.plan(past.history);
    else await this.#takeNewEvents();
    this.#steps.adopt();
    const lostTask = this.host.lostTasks.take(this.#runId);
    if (this.#steps.running > 0) {
      this.host.permits.acquire(this.#runId);
      // The server would refuse that command again. A run with a fault only records its steps.
      this.run.machine.fault ??= lostTask?.refusal;
    }
    if (!past) return;
    await this.#steps.findSuspects(past.history, past.tail);
    const lastEnd = past.tail.ends.at(-1);
    if (lastEnd) await this.#followUp(lastEnd);
  }

  /** Takes into account how the last task has failed or timed out. */
  async #followUp({ workflowTaskFailed, workflowTaskTimedOut }: HistoryEvent): Promise<void> {
    const { machine, budget } = this.run;
    const failure = workflowTaskFailed?.failure;
    // A step whose result did not fit must not run again at each attempt of the task.
    if (failure?.applicationFailureInfo?.type === 'HistoryLimit' && !machine.isCancelled) {
      await budget.measure();
      if (!machine.close) machine.fault ??= budget.standingFault(failure.message);
    }
    machine.fault ??= this.host.lateFaults.of(this.#runId);
    // The server records only the first failure of a task, so a fault needs a new task.
    if (workflowTaskTimedOut && machine.fault) this.#renewal.dueAt = 0;
  }

  async #advance(): Promise<End> {
    for (;;) {
      if (this.#shouldRecord()) await this.#recordOutcomes();
      const { machine, budget } = this.run;
      machine.fault ??= this.host.lateFaults.of(this.#runId);
      if (this.#isHistoryFull()) {
        await budget.measure();
        if (this.#isHistoryFull()) machine.fault = budget.fault;
      }
      const move = this.#nextMove();
      if (move === 'work') {
        await this.#work();
        continue;
      }
      if (move === 'fail') return { fault: machine.fault };
      if (move === 'close') return this.#close();
      this.canBeWoken = move === 'renew';
      const commands = machine.commands.take();
      machine.run.hasUnsavedTime = false;
      if (!budget.fits(commands, machine)) {
        await budget.measure();
        if (!budget.fits(commands, machine)) return this.#stopAtLimit(commands);
      }
      if (move !== 'renew') return this.#letGo(commands, move);
      if (!(await this.#renew(commands))) return undefined;
    }
  }

  /**
   * A signal that was acknowledged before a step ended reaches the code before that step's outcome.
   */
  #recordOutcomes(): Promise<void> {
    return this.#steps.needsCheck ? this.#recordAfterSignals() : this.#steps.recordOutcomes();
  }

  async #recordAfterSignals(): Promise<void> {
    const markAsChecked = this.#steps.beginCheck();
    // The commit that fetches the events is a check, too.
    if (await this.#buffered.mayExist()) this.#renewal.dueAt = 0;
    else markAsChecked();
    await this.#steps.recordOutcomes();
  }

  /** Outcomes linger only while nothing else calls for a commit. */
  #shouldRecord(): boolean {
    if (!this.#steps.hasEnded) return false;
    if (Date.now() >= Math.min(this.#steps.recordAt, this.#renewal.dueAt)) return true;
    const { close, commands } = this.run.machine;
    return this.#isGivenUp || close !== undefined || !commands.isEmpty;
  }

  #isHistoryFull(): boolean {
    const { machine, budget } = this.run;
    if (this.#steps.running > 0 || machine.close || machine.fault) return false;
    return budget.stepsMax(machine) === 0;
  }

  #nextMove(): Move {
    const { machine } = this.run;
    const { close, commands, fault } = machine;
    const isBusy = this.#steps.running > 0;
    // An empty commit would spoil the run for the SDK whose run it may be.
    if (fault?.name.startsWith('Unknown') && !isBusy && commands.isEmpty) return 'fail';
    if (close) return this.#mayClose(close) ? 'close' : 'renew';
    const mayRest = !isBusy && !fault && !machine.isStranded;
    if (mayRest && machine.dueSteps.length === 0 && commands.fitOneCommit) return 'rest';
    // A step begins only when all that has led to it is on disk.
    if (!commands.isEmpty || (machine.run.hasUnsavedTime && !fault)) return 'renew';
    if (Date.now() >= this.#renewal.dueAt) return 'renew';
    if (isBusy && !this.#isGivenUp) return 'work';
    if (fault) return 'fail';
    const isStarved = Date.now() - this.#lacksPermitSince >= PERMIT_WAIT.long;
    return this.host.stopping.aborted || isStarved ? 'hand over' : 'work';
  }

  /**
   * The server refuses a close if an event has arrived during the task. Markers go with it only if
   * the server keeps them then, and if that refusal, which costs a replay, is unlikely.
   */
  #mayClose(close: Command): boolean {
    const { commands, expectsEvents } = this.run.machine;
    if (this.#steps.hasEnded) return false;
    if (commands.isEmpty) return true;
    if (!commands.hasRoomFor(close)) return false;
    if (!this.#steps.hasUncommitted) return true;
    return this.host.server.keepsMarkers && !expectsEvents && !close.continueAsNewWorkflowExecution;
  }

  async #close(): Promise<End> {
    const { machine } = this.run;
    this.canBeWoken = false;
    machine.prepareClose();
    const close = machine.close as Command;
    // If the close is refused, the run must come back to its running steps.
    const stickyQueue = this.#steps.running > 0 ? this.host.stickyQueue : undefined;
    // The runtime reports unhandled rejections only when it returns to the event loop, which the
    // last turns may not have done. Yielding once lets the warning include them.
    await setImmediate();
    machine.run.warnings.addUnhandled();
    await this.lease.release([...machine.commands.take(), close], { stickyQueue });
    this.#steps.committed();
    return { close: closeEvent(close) };
  }

  /** The commands do not fit into the history. The markers among them may. */
  async #stopAtLimit(commands: Command[]): Promise<End> {
    const { machine, budget } = this.run;
    const { fault } = budget;
    const markers = commands.filter((command) => command.recordMarker);
    if (markers.length === 0 || !budget.fits(markers, machine)) return { fault };
    const isHeld = await this.lease.renew(markers);
    this.#steps.committed();
    return isHeld ? { fault } : undefined;
  }

  async #letGo(commands: Command[], move: 'rest' | 'hand over'): Promise<undefined> {
    // The next task may overtake the answer to this commit, so the run is cached first. If the
    // commit fails, no task continues the cached run.
    const options =
      move === 'rest' && this.#cache()
        ? { stickyQueue: this.host.stickyQueue, suffix: CACHES }
        : { forcesTask: move === 'hand over' };
    await this.lease.release(commands, options);
    this.#steps.committed();
  }

  #cache(): boolean {
    const { lastEventId, bytes } = this.run.budget;
    if (lastEventId < CACHED_FROM || this.host.stopping.aborted) return false;
    // Only a replay finds the suspects.
    return !this.#steps.hasSuspects && this.host.cache.set(this.#runId, this.run, bytes);
  }

  async #renew(commands: Command[]): Promise<boolean> {
    // Code with a fault has not seen all events, and a replay must not conclude that it has.
    const decidesNothing = this.run.machine.fault && commands.length + this.#steps.running === 0;
    const markAsChecked = this.#steps.beginCheck();
    const isHeld = await this.lease.renew(commands, decidesNothing ? HANDS_BACK : undefined);
    this.#steps.committed();
    if (isHeld) await this.#takeNewEvents();
    markAsChecked();
    return isHeld;
  }

  async #takeNewEvents(): Promise<void> {
    const { machine, budget } = this.run;
    const seen = budget.lastEventId;
    const events = this.lease.ownEventsAfter(seen) ?? (await this.lease.eventsAfter(seen));
    budget.take(events);
    if (machine.canTake(events)) await machine.take(events);
    else await this.#rebuild();
    this.#renewal.plan(events);
    if (budget.needsWarning) await budget.warn();
  }

  /** Replays the run within the task. Its attempts go on. */
  async #rebuild(): Promise<void> {
    const history = await this.lease.eventsAfter(0);
    this.run.machine = newMachine(this.host, this.lease.execution);
    await this.run.machine.take(history);
    this.#steps.rebind();
  }

  /** Begins the steps that are due, and returns when there may be something to commit. */
  async #work(): Promise<void> {
    const { machine } = this.run;
    const steps = this.#steps;
    if (machine.isStranded) return this.#waitWhileStranded();
    this.#strandedSince = Infinity;
    const recording = this.#beginSteps();
    if (recording) await recording;
    if (!machine.commands.isEmpty) return;
    steps.settle();
    const leaveAt = steps.running === 0 ? this.#lacksPermitSince + PERMIT_WAIT.long : Infinity;
    if (Date.now() >= this.#buffered.watchAt) void this.#buffered.watch();
    this.queries.beginWait();
    await this.#sleeper.sleepUntil(
      Math.min(this.#renewal.dueAt, steps.nextDue, leaveAt, this.#buffered.watchAt),
    );
    this.queries.endWait();
    // Attempts that end in the same iteration of the event loop share a commit.
    if (steps.running > 1) await setImmediate();
    if (steps.recordAt > 0) await steps.recordRunning();
  }

  /** Returns a promise only if it has markers to record, because promises slow down each step. */
  #beginSteps(): Promise<void> | void {
    const { machine, budget } = this.run;
    if (machine.fault || this.host.stopping.aborted) return;
    const steps = this.#steps;
    const { waiting } = steps;
    if (waiting.some((step) => step.isCancelled)) return steps.dropCancelled(waiting);
    if (waiting.length === 0 || !this.#acquirePermit()) return;
    const stepsMax = Math.min(budget.stepsMax(machine), machine.maxParallelSteps);
    const admitted = waiting.slice(0, Math.max(stepsMax - steps.running, 0));
    return steps.hasSuspects ? steps.beginWithSuspects(admitted) : steps.begin(admitted);
  }

  /** Whether steps may begin now. */
  #acquirePermit(): boolean {
    if (!this.host.permits.acquire(this.#runId)) {
      this.#lacksPermitSince = Math.min(this.#lacksPermitSince, Date.now());
      return false;
    }
    // The run may have been cancelled during the wait.
    const isStale = Date.now() - this.#lacksPermitSince > PERMIT_WAIT.short;
    this.#lacksPermitSince = Infinity;
    if (isStale) this.#renewal.dueAt = 0;
    return !isStale;
  }

  async #waitWhileStranded(): Promise<void> {
    this.#strandedSince = Math.min(this.#strandedSince, Date.now());
    const end = this.#strandedSince + STRANDED_TIME;
    if (Date.now() >= end) this.run.machine.endStranded();
    else await this.#sleeper.sleepUntil(Math.min(this.#renewal.dueAt, end));
  }

  #releaseSteps(mayGoOn: boolean): void {
    const steps = this.#steps;
    steps.releaseLock();
    const hasAttempts = steps.running > 0 || steps.hasUncommitted;
    if (mayGoOn && hasAttempts && !this.#isGivenUp) this.host.track(this.#keepAttempts());
    else steps.release(0);
  }

  /** Keeps the attempts for the run's next task, and saves their outcomes if the worker stops. */
  async #keepAttempts(): Promise<void> {
    const { host, lease } = this;
    await lease.whilePaused(host.stopping);
    const keepFor = host.stopping.aborted ? DELAY_MAX : this.run.taskTimeout + ADOPTION_MARGIN;
    this.#steps.release(keepFor);
    await host.connection.pause(ADOPTION_TIME, host.stopping);
    const hasOrphans = this.#steps.attempts.some((it) => host.attempts.isOrphan(it));
    if (!hasOrphans) return;
    if (this.#hasLostTask && this.#steps.running > 0) await lease.showAlive();
    await host.connection.pause(keepFor, host.stopping);
    if (!host.stopping.aborted) return;
    await Promise.all(this.#steps.attempts.map((it) => saveOutcome(host, lease.execution, it)));
  }
}

/** After continue-as-new there is none, and the caller asks the server for the next run. */
function closeEvent(close: Command): HistoryEvent | undefined {
  if (close.continueAsNewWorkflowExecution) return undefined;
  return {
    workflowExecutionCompleted: close.completeWorkflowExecution,
    workflowExecutionFailed: close.failWorkflowExecution,
    workflowExecutionCanceled: close.cancelWorkflowExecution,
  };
}
