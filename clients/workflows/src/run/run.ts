// The state of a run's function, and its turns.
//
// In a turn, the code gets one outcome, and runs until it waits again. The history has the outcomes
// in the same order, so a replay makes the same calls in the same order, also in parallel branches.

import { nextTick } from 'node:process';
import { setImmediate } from 'node:timers/promises';
import { NonRetryableError } from '../errors.js';
import type { Tracer } from '../tracing.js';
import { Fault } from '../wire/failures.js';
import type { Command, Payload } from '../wire/messages.js';
import { pack, unpack } from '../wire/payloads.js';
import type { Logger } from '../workflow.js';
import type { Call, Caller } from './calls/call.js';
import { Calls } from './calls/table.js';
import { SignalWait } from './calls/waits.js';
import { Clock } from './clock.js';
import { Commands } from './commands.js';
import { Notes } from './notes.js';
import { stopAtAbort, stopOf } from './own-stops.js';
import type { Method, Rules } from './rules.js';
import { type LogLine, type RunFacts, type ScopedRun, currentScope } from './scope.js';
import type { Stop } from './stop.js';
import { Timers } from './timers.js';
import { Warnings } from './warnings.js';

const FOREIGN_AWAIT =
  'the workflow awaits something other than a call of ctx; put I/O and timeouts into ctx.step';
const FOREIGN_ABORT =
  "a call's signal is aborted from outside the workflow's function; for a time limit, use ctx.race";
const ENDLESS_LOOP =
  'the workflow is in an endless loop: its calls end at once, because their condition holds, or ' +
  'because the run is cancelled and the code swallows the CancelledError';
/** This many turns may follow one event. A history has room for fewer calls. */
const TURNS_MAX = 60_000;
/** After this many turns in a row, the worker's other runs get the event loop. */
const TURNS_AT_ONCE = 500;

export interface Observer {
  /** Where `ctx.log` writes. */
  readonly logger?: Logger;
  /** Gets the same lines, if the worker stores them on the server. */
  readonly onLog?: ((line: LogLine) => void) | undefined;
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
  readonly clock = new Clock();
  /** The stops whose calls have not all settled. */
  readonly stops = new Set<Stop>();
  /**
   * The races that wait for their losers. Each function returns whether its race has now returned.
   */
  readonly endingRaces = new Set<() => boolean>();
  readonly queries = new Map<string, (...args: never) => unknown>();
  /** The machine chooses them by the history, before anything else happens. */
  rules!: Rules;
  /** Runs code in the trace of the run's starter. */
  traced: Tracer = (code) => code();
  raceDecided?: ScopedRun['raceDecided'];
  /** Why the code cannot go on. */
  fault?: Error;
  /** The command for what the function has returned or thrown. */
  outcome?: Command;
  runningHandlers = 0;
  /** The server advises a continue-as-new. */
  isHistoryLong = false;
  /** The code has read a time that only a commit makes final. */
  hasUnsavedTime = false;
  /** A turn is due, or the code is in one. */
  isAwake = false;
  /** The code is in a query or a condition. */
  #isReading = false;

  constructor(
    readonly facts: RunFacts,
    readonly observer: Observer,
  ) {}

  get hasEnded(): boolean {
    return this.outcome !== undefined || this.calls.continuation !== undefined;
  }

  get mayClose(): boolean {
    if (!this.hasEnded || this.fault) return false;
    for (const call of this.calls.open.values()) if (this.rules.mustFinish(call)) return false;
    return true;
  }

  /** Whether the function waits, but for no call of `ctx`. */
  get awaitsNoCall(): boolean {
    return !this.hasEnded && this.calls.open.size === 0;
  }

  pack(values: readonly unknown[], what: string): Payload[] {
    return pack(values, what, this.facts.bytesMax, this.rules.keepsDates);
  }

  unpack(payloads: readonly Payload[] | undefined, what: string): unknown[] {
    return unpack(payloads, what, this.rules.keepsDates);
  }

  now(): number {
    this.hasUnsavedTime ||= this.isAwake && !this.notes.isReplaying;
    return this.clock.now;
  }

  /** Gives the code turns until there is nothing more to deliver. */
  async takeTurns(): Promise<void> {
    for (let turns = 1; this.isAwake || (!this.fault && this.#deliverNext()); turns++) {
      // The code only waits for promises, so it has come to rest when the microtasks have run.
      await new Promise(nextTick);
      this.isAwake = false;
      this.rules.endTurn();
      this.calls.countBeforeTurn = this.calls.count;
      if (turns === TURNS_MAX) this.fault ??= new Fault('EndlessLoop', ENDLESS_LOOP);
      if (turns % TURNS_AT_ONCE === 0) await setImmediate();
    }
    this.rules.endTurns();
    if (this.awaitsNoCall && !this.rules.signals.hasHandlers && !this.rules.isCancelled) {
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
    if (!this.isAwake) this.#wentOnLate(FOREIGN_AWAIT);
    return this.isAwake;
  }

  /**
   * Like `checkTurn`, for the abort of a call's signal. A listener of that event must not throw.
   */
  checkAbort(): boolean {
    const isInTurn = this.isAwake && !this.#isReading && currentScope()?.kind !== 'step';
    if (!isInTurn) this.#wentOnLate(FOREIGN_ABORT);
    return isInTurn;
  }

  begin(call: Call, method: Method): void {
    this.calls.noteStack(call, method);
    const stop = stopOf(this, call);
    if (stop) return stop.refuse(call);
    if (call.signal) stopAtAbort(this, call, call.signal);
    this.rules.begin(call, method);
  }

  opened(call: Call): number {
    return this.calls.add(call);
  }

  cancelled(call: Call): void {
    (call.stop ?? this.rules).cancelled(call);
    this.isAwake = true;
  }

  settled(call: Call): void {
    if (!this.calls.remove(call)) return;
    if (call instanceof SignalWait) this.rules.signals.remove(call);
    call.stop?.settled(call);
    this.rules.settled(call);
    this.isAwake = true;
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
    for (const stop of this.stops) if (stop.rejectNext()) return true;
    for (const tryToEnd of this.endingRaces) if (tryToEnd()) return true;
    if (this.rules.deliverNext() || this.rules.signals.deliverNext()) return true;
    for (const condition of this.calls.conditions) {
      if (this.read(() => condition.check())) return true;
    }
    return false;
  }

  #wentOnLate(mistake: string): void {
    if (this.warnings.isClosed) return this.report(`it has closed, but ${mistake}`);
    if (this.fault) return;
    this.fault = new Fault('ForeignAwait', mistake);
    this.observer.onLateFault(this.fault);
  }
}
