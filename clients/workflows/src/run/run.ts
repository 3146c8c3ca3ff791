// The state of a run's function, and its turns.
//
// In a turn, the code gets one outcome, and runs until it waits again. The history has the outcomes
// in the same order, so a replay makes the same calls in the same order, also in parallel branches.

import { nextTick } from 'node:process';
import { setImmediate } from 'node:timers/promises';
import { NonRetryableError } from '../errors.js';
import { Fault } from '../wire/failures.js';
import type { Command, HistoryEvent } from '../wire/messages.js';
import type { Call, Caller } from './calls/call.js';
import { Step } from './calls/step.js';
import { Calls } from './calls/table.js';
import { SignalWait } from './calls/waits.js';
import { Cancellation, type CancellationRules } from './cancellation/cancellation.js';
import { CleanUp } from './cancellation/clean-up.js';
import { LegacyCancellation } from './cancellation/legacy.js';
import type { Method } from './cancellation/stacks.js';
import { Commands } from './commands.js';
import { Notes } from './notes.js';
import { hasLegacyRules } from './rules.js';
import { type RunFacts, type ScopedRun, currentScope } from './scope.js';
import { Signals } from './signals.js';
import { Timers } from './timers.js';
import { Warnings } from './warnings.js';

const FOREIGN_AWAIT =
  'the workflow awaits something other than a call of ctx; put I/O and timeouts into ctx.step';
const ENDLESS_LOOP =
  'the workflow is in an endless loop: its calls end at once, because their condition holds, or ' +
  'because the run is cancelled and the code swallows the CancelledError';
/** This many turns may follow one event. A history has room for fewer calls. */
const TURNS_MAX = 60_000;
/** After this many turns in a row, the worker's other runs get the event loop. */
const TURNS_AT_ONCE = 500;

export interface Observer {
  onWarning(error: Error): void;
  /** The code has gone on after a foreign `await`. The worker may have no task of the run. */
  onLateFault(fault: Error): void;
}

export class Run implements Caller, ScopedRun {
  readonly calls = new Calls();
  readonly commands = new Commands(() => this.fault !== undefined || this.mayClose);
  readonly timers = new Timers(this.commands);
  readonly notes = new Notes(this.commands);
  readonly warnings = new Warnings(this.notes, (text, cause) => this.report(text, cause));
  readonly signals: Signals = new Signals(this);
  readonly queries = new Map<string, (...args: never) => unknown>();
  cancellation: CancellationRules = new Cancellation();
  cleanUp?: CleanUp;
  hasLegacyRules = false;
  /** Why the code cannot go on. */
  fault?: Error;
  /** The command for what the function has returned or thrown. */
  outcome?: Command;
  runningHandlers = 0;
  shouldContinueAsNew = false;
  /** A turn is due, or the code is in one. */
  isAwake = false;
  /** The code is in a query or a condition. */
  #isReading = false;
  /** The counts of calls before this turn, the function's last turn, and the last race. */
  readonly #callsBefore = { turn: 0, end: 0, race: 0 };

  constructor(
    readonly facts: RunFacts,
    private readonly observer: Observer,
  ) {}

  get hasEnded(): boolean {
    return this.outcome !== undefined || this.calls.continuation !== undefined;
  }

  get mayClose(): boolean {
    if (!this.hasEnded || this.fault) return false;
    for (const call of this.calls.open.values()) if (this.mustFinish(call)) return false;
    return true;
  }

  /** Whether the function waits, but for no call of `ctx`. */
  get awaitsNoCall(): boolean {
    return !this.hasEnded && this.calls.open.size === 0;
  }

  chooseRules(history: readonly HistoryEvent[]): void {
    this.hasLegacyRules = hasLegacyRules(history);
    if (this.hasLegacyRules) {
      this.cancellation = new LegacyCancellation();
      this.warnings.areRecorded = false;
    } else if (history.some((event) => event.workflowExecutionCancelRequested)) {
      this.cleanUp = new CleanUp(this.notes, this.warnings);
      this.cancellation = new Cancellation(this.cleanUp);
    }
  }

  /** Whether the run stays open for this call when its function has ended. */
  mustFinish(call: Call): boolean {
    const { isAwaited, hasLost } = call.promise.usage;
    if (call.isCancelled || call.scope?.shield?.isOpen) return true;
    const cleansUp = this.cleanUp?.has(call) === true && !hasLost;
    if (!call.isWork) return cleansUp && isAwaited && call.number > this.#callsBefore.race;
    if (cleansUp || !isAwaited || (call.scope?.isHandler && !hasLost)) return true;
    // Work from the function's last turn has had no chance to begin.
    const hasFailed = this.outcome !== undefined && !this.outcome.completeWorkflowExecution;
    return call.number > this.#callsBefore.end && !hasFailed && (this.hasLegacyRules || !hasLost);
  }

  /** Gives the code turns until there is nothing more to deliver. */
  async takeTurns(): Promise<void> {
    for (let turns = 1; this.isAwake || (!this.fault && this.#deliverNext()); turns++) {
      // The code only waits for promises, so it has come to rest when the microtasks have run.
      await new Promise(nextTick);
      this.#endTurn();
      if (turns === TURNS_MAX) this.fault ??= new Fault('EndlessLoop', ENDLESS_LOOP);
      if (turns % TURNS_AT_ONCE === 0) await setImmediate();
    }
    this.cleanUp?.record();
    if (this.awaitsNoCall && !this.signals.hasHandlers && !this.cancellation.isRequested) {
      this.fault ??= new Fault('ForeignAwait', FOREIGN_AWAIT);
    }
  }

  /** Runs a query or a condition, which must not use `ctx` to change the run. */
  read<T>(code: () => T): T {
    this.#isReading = true;
    try {
      return code();
    } finally {
      this.#isReading = false;
    }
  }

  /** Like `checkTurn`, for a call of this method of `ctx`. */
  checkCall(name: string): boolean {
    if (this.#isReading) throw new TypeError(`a query or a condition must not call ctx.${name}`);
    return this.checkTurn();
  }

  /** Whether the code is in a turn. A replay would not repeat what it does at another time. */
  checkTurn(): boolean {
    if (currentScope()?.kind === 'step') {
      throw new NonRetryableError('ctx was called inside a step; move the call out of the step');
    }
    if (!this.isAwake) this.#wentOnLate();
    return this.isAwake;
  }

  begin(call: Call, method: Method): void {
    this.calls.noteStack(call, method);
    if (!this.cancellation.admit(call, method)) return;
    if (call instanceof Step) this.fault ??= this.calls.claimName(call);
    call.begin();
  }

  opened(call: Call): number {
    return this.calls.add(call);
  }

  cancelled(call: Call): void {
    this.cancellation.cancelled(call);
    this.isAwake = true;
  }

  settled(call: Call): void {
    if (!this.calls.remove(call)) return;
    if (call instanceof SignalWait) this.signals.remove(call);
    this.cancellation.settled(call);
    this.isAwake = true;
  }

  raceDecided(branches: readonly Promise<unknown>[]): void {
    this.#callsBefore.race = this.calls.count;
    this.signals.raceDecided(branches);
  }

  unhandled(promise: Promise<unknown>, error: unknown): void {
    this.warnings.unhandled(promise, error);
  }

  handled(promise: Promise<unknown>): void {
    this.warnings.handled(promise);
  }

  report(text: string, cause?: unknown): void {
    this.observer.onWarning(new Error(`workflow "${this.facts.workflowId}": ${text}`, { cause }));
  }

  #deliverNext(): boolean {
    if (this.cancellation.deliverNext() || this.signals.deliverNext()) return true;
    for (const condition of this.calls.conditions) {
      if (this.read(() => condition.check())) return true;
    }
    return false;
  }

  #endTurn(): void {
    const hasMadeCalls = this.calls.count > this.#callsBefore.turn;
    this.isAwake = false;
    this.#callsBefore.turn = this.calls.count;
    if (!this.hasEnded) this.#callsBefore.end = this.calls.count;
    this.cancellation.endTurn(hasMadeCalls);
    this.signals.endTurn(hasMadeCalls || this.hasEnded);
  }

  #wentOnLate(): void {
    if (this.warnings.isClosed) return this.report(`it has closed, but ${FOREIGN_AWAIT}`);
    if (this.fault) return;
    this.fault = new Fault('ForeignAwait', FOREIGN_AWAIT);
    this.observer.onLateFault(this.fault);
  }
}
