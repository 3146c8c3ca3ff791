// The rules of edition 2 (docs/reference/small-sdk.md#the-rules). None reads a name, a stack or
// source text, and none needs a patched global.

import { CancelledError } from '../errors.js';
import { toFailure } from '../wire/failures.js';
import { AwaitedSignals } from './awaited-signals.js';
import type { Call, CallPromise, Executor } from './calls/call.js';
import { isShielded } from './calls/continuation.js';
import { Step } from './calls/step.js';
import { failCommand } from './commands.js';
import { EDITIONS } from './flags.js';
import type { Rules } from './rules.js';
import type { Run } from './run.js';
import { StepKeys } from './step-keys.js';
import { Stop } from './stop.js';
import { Tracked, usageOf } from './tracked.js';

/** Half of what a continue-as-new can carry by default. A replay needs the same number. */
const CARRIED_BYTES_MAX = 1 << 20;

export class Edition2 implements Rules {
  readonly edition = 2;
  readonly flags = [...EDITIONS];
  readonly keepsDates = true;
  readonly awaitsCancelledActivities = true;
  readonly sharesRetryTimers = true;
  readonly signals: AwaitedSignals;
  isCancelled = false;
  /** Ends all calls outside shields, after a cancellation or a handler's error. */
  #stop?: Stop;
  readonly #keys: StepKeys;
  /** The calls that have failed, with no sign yet that the code has seen that. */
  readonly #failed: Call[] = [];

  /** `originalRunId` is that of the run before its resets. */
  constructor(
    private readonly run: Run,
    originalRunId: string,
  ) {
    this.signals = new AwaitedSignals(run);
    this.#keys = new StepKeys(run, originalRunId);
  }

  get shouldContinueAsNew(): boolean {
    return this.run.isHistoryLong && this.signals.unreadBytes <= CARRIED_BYTES_MAX;
  }

  newPromise(executor: Executor): CallPromise {
    return new Tracked(executor);
  }

  track<T>(promise: Promise<T>): Promise<T> {
    return new Tracked((resolve, reject) => void promise.then(resolve, reject)) as Promise<T>;
  }

  begin(call: Call): void {
    if (this.#stop && !isShielded(call)) return this.#stop.refuse(call);
    if (call instanceof Step) this.#keys.count(call);
    call.begin();
  }

  keyOf(step: Step): string {
    return this.#keys.of(step);
  }

  cancel(): void {
    this.isCancelled = true;
    this.#interrupt(new CancelledError());
  }

  passOn(handlerError: unknown): boolean {
    if (this.#stop) {
      if (handlerError === this.#stop.reason) return true;
      const text = `a handler has failed during the clean-up: ${toFailure(handlerError).message}`;
      this.run.warnings.add('unhandled-error', text);
    }
    this.#interrupt(handlerError);
    return true;
  }

  /** Each call that ends early has a stop of its own. */
  cancelled(): void {}

  settled(call: Call): void {
    if (call.isRejected && !call.isCancelled && !usageOf(call).isAwaited) this.#failed.push(call);
  }

  deliverNext(): boolean {
    return false;
  }

  suspendTurn(): () => void {
    return () => {};
  }

  endTurn(): void {
    const [run, stop] = [this.run, this.#stop];
    this.signals.endTurn();
    if (!stop || this.isCancelled || !run.outcome?.completeWorkflowExecution) return;
    // The function has returned, and must not do so without knowing of a handler's error.
    const hasReached = (call: Call): boolean => !call.scope?.isHandler && isObserved(call);
    if (!stop.rejected.some(hasReached)) run.outcome = failCommand(toFailure(stop.reason));
  }

  endTurns(): void {}

  mustFinish(call: Call): boolean {
    if (call.isCancelled || call.scope?.shield?.isOpen) return true;
    return call.isWork && (call.scope?.isHandler === true || !usageOf(call).isAwaited);
  }

  hasLost(): boolean {
    return false;
  }

  canTake(): boolean {
    return true;
  }

  prepareClose(): void {
    for (const call of this.#failed) {
      if (!isObserved(call)) this.run.unhandled(call.promise, call.error);
    }
  }

  #interrupt(reason: unknown): void {
    if (this.#stop) return;
    this.#stop = new Stop(this.run.stops, reason);
    this.#stop.end([...this.run.calls.open.values()].filter((call) => !isShielded(call)));
  }
}

function isObserved(call: Call): boolean {
  const { isAwaited, hasCatch } = usageOf(call);
  return isAwaited || hasCatch;
}
