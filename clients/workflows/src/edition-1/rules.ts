// The rules of edition 1. A run of edition 2 never enters this folder.

import type { Call, CallPromise, Executor } from '../run/calls/call.js';
import { Step } from '../run/calls/step.js';
import { SignalWait } from '../run/calls/waits.js';
import type { Method, Rules } from '../run/rules.js';
import type { Run } from '../run/run.js';
import { Fault } from '../wire/failures.js';
import type { HistoryEvent } from '../wire/messages.js';
import { Cancellation, type CancellationRules } from './cancellation.js';
import { CleanUp } from './clean-up.js';
import { guardProcess } from './guard.js';
import { LegacyCancellation, RULES_FLAG, hasLegacyRules } from './legacy.js';
import { watchRaces } from './races.js';
import { RacedSignals } from './signals.js';
import { Watched, usageOf } from './watched.js';

const isCancelRequest = (event: HistoryEvent): unknown => event.workflowExecutionCancelRequested;

export class Edition1 implements Rules {
  readonly edition = 1;
  readonly keepsDates = false;
  readonly flags: number[];
  readonly signals: RacedSignals;
  readonly awaitsCancelledActivities: boolean;
  readonly sharesRetryTimers: boolean;
  readonly #isLegacy: boolean;
  readonly #cancellation: CancellationRules;
  readonly #cleanUp?: CleanUp;
  readonly #stepNames = new Set<string>();
  /** The counts of calls before this turn, the function's last turn, and the last race. */
  readonly #callsBefore = { turn: 0, end: 0, race: 0 };

  /** With `isStrict`, the workflow marks all its clean-up with `ctx.shield`. */
  constructor(
    private readonly run: Run,
    history: readonly HistoryEvent[],
    isStrict: boolean,
  ) {
    const isLegacy = (this.#isLegacy = hasLegacyRules(history));
    this.flags = isLegacy ? [] : [RULES_FLAG];
    this.awaitsCancelledActivities = this.sharesRetryTimers = !isLegacy;
    this.signals = new RacedSignals(run, isLegacy);
    if (!isLegacy && history.some(isCancelRequest)) {
      this.#cleanUp = new CleanUp(run.notes, run.warnings, isStrict);
    }
    this.#cancellation = isLegacy ? new LegacyCancellation() : new Cancellation(this.#cleanUp);
    run.warnings.areRecorded = !isLegacy;
    run.raceDecided = (branches) => {
      this.#callsBefore.race = run.calls.count;
      this.signals.raceDecided(branches);
    };
    watchRaces();
    guardProcess();
  }

  get isCancelled(): boolean {
    return this.#cancellation.isRequested;
  }

  get shouldContinueAsNew(): boolean {
    return this.run.isHistoryLong;
  }

  track<T>(promise: Promise<T>): Promise<T> {
    return promise;
  }

  newPromise(executor: Executor): CallPromise {
    return new Watched(executor);
  }

  begin(call: Call, method: Method): void {
    if (call instanceof SignalWait) usageOf(call).collectCallbacks();
    if (!this.#cancellation.admit(call, method)) return;
    if (call instanceof Step) this.run.fault ??= this.#claimName(call);
    call.begin();
  }

  keyOf({ name }: Step): string {
    return `${this.run.facts.runId} ${name}`;
  }

  cancel(open: readonly Call[]): void {
    this.#cancellation.request(open);
  }

  passOn(): boolean {
    return false;
  }

  cancelled(call: Call): void {
    this.#cancellation.cancelled(call);
  }

  settled(call: Call): void {
    this.#cancellation.settled(call);
  }

  deliverNext(): boolean {
    return this.#cancellation.deliverNext();
  }

  suspendTurn(): () => void {
    return this.#cleanUp?.suspendTurn() ?? (() => {});
  }

  endTurn(): void {
    const { calls, hasEnded } = this.run;
    const hasMadeCalls = calls.count > this.#callsBefore.turn;
    this.#callsBefore.turn = calls.count;
    if (!hasEnded) this.#callsBefore.end = calls.count;
    this.#cancellation.endTurn(hasMadeCalls);
    this.signals.endTurn(hasMadeCalls || hasEnded);
  }

  endTurns(): void {
    this.#cleanUp?.record();
  }

  mustFinish(call: Call): boolean {
    const { outcome } = this.run;
    const { isAwaited, hasLost } = usageOf(call);
    if (call.isCancelled || call.scope?.shield?.isOpen) return true;
    const cleansUp = this.#cleanUp?.has(call) === true && !hasLost;
    if (!call.isWork) return cleansUp && isAwaited && call.number > this.#callsBefore.race;
    if (cleansUp || !isAwaited || (call.scope?.isHandler && !hasLost)) return true;
    // Work from the function's last turn has had no chance to begin.
    const hasFailed = outcome !== undefined && !outcome.completeWorkflowExecution;
    return call.number > this.#callsBefore.end && !hasFailed && (this.#isLegacy || !hasLost);
  }

  hasLost(call: Call): boolean {
    return usageOf(call).hasLost;
  }

  /**
   * Recognising clean-up needs the stacks of the earlier calls, which are too costly to take in a
   * run that is not cancelled.
   */
  canTake(events: readonly HistoryEvent[]): boolean {
    return this.#isLegacy || !events.some(isCancelRequest);
  }

  prepareClose(): void {
    this.run.warnings.areRecorded = true;
    if (this.run.outcome?.completeWorkflowExecution) this.#cleanUp?.warnAboutCompletion();
  }

  /** Returns a fault if another step has the name. */
  #claimName({ name }: Step): Fault | undefined {
    const isTaken = this.#stepNames.has(name);
    this.#stepNames.add(name);
    if (!isTaken) return undefined;
    const advice = 'in a loop, add the index or a key to the name, or use edition 2';
    return new Fault('DuplicateStep', `two steps have the name "${name}"; ${advice}`);
  }
}
