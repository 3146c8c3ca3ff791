// The rules of edition 2 (docs/reference/small-sdk.md#the-rules). None reads a name, a stack or source
// text, and none needs a patched global.

import { CancelledError } from '../errors.js';
import { toFailure } from '../wire/failures.js';
import { AwaitedSignals } from './awaited-signals.js';
import type { Call, CallPromise, Executor } from './calls/call.js';
import { isShielded } from './calls/continuation.js';
import { Step } from './calls/step.js';
import { failCommand } from './commands.js';
import { EDITIONS, type Rules } from './rules.js';
import type { Run } from './run.js';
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
  readonly #stepCounts = new Map<string, number>();

  /** `originalRunId` is that of the run before its resets. */
  constructor(
    private readonly run: Run,
    private readonly originalRunId: string,
  ) {
    this.signals = new AwaitedSignals(run);
  }

  get shouldContinueAsNew(): boolean {
    return this.run.isHistoryLong && this.signals.unreadBytes <= CARRIED_BYTES_MAX;
  }

  newPromise(executor: Executor): CallPromise {
    return new Tracked(executor);
  }

  begin(call: Call): void {
    if (this.#stop && !isShielded(call)) return this.#stop.refuse(call);
    if (call instanceof Step) {
      call.repeat = this.#stepCounts.get(call.name) ?? 0;
      this.#stepCounts.set(call.name, call.repeat + 1);
    }
    call.begin();
  }

  keyOf({ name, repeat }: Step): string {
    return `${this.originalRunId} ${repeat} ${name}`;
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

  settled(): void {}

  deliverNext(): boolean {
    return false;
  }

  endTurn(): void {
    const { run } = this;
    this.signals.endTurn();
    // The function has returned before a call could give it a handler's error.
    const unseen = this.isCancelled || this.#stop?.hasRejected ? undefined : this.#stop;
    if (unseen && run.outcome?.completeWorkflowExecution)
      run.outcome = failCommand(toFailure(unseen.reason));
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

  prepareClose(): void {}

  #interrupt(reason: unknown): void {
    if (this.#stop) return;
    this.#stop = new Stop(this.run.stops, reason);
    this.#stop.end([...this.run.calls.open.values()].filter((call) => !isShielded(call)));
  }
}
