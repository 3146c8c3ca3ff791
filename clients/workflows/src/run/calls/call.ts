// A call of `ctx`: a small machine that causes commands, and settles its promise when the history
// says so.

import type { Payload } from '../../wire/messages.js';
import { unpack } from '../../wire/payloads.js';
import type { Clock } from '../clock.js';
import type { Commands } from '../commands.js';
import { currentScope } from '../scope.js';
import type { Timers } from '../timers.js';

/** The server limits ids to 1,000 bytes. */
const PURPOSE_MAX = 220;

export type Executor = (
  resolve: (value: unknown) => void,
  reject: (error: unknown) => void,
) => void;

export interface CallPromise extends Promise<unknown> {
  /** Keeps a rejection from counting as unhandled, since the code may await the call later. */
  markAsHandled(): void;
}

/** What a call needs of its edition. */
export interface CallRules {
  readonly signals: { add(wait: Call): void; timeOut(wait: Call): void };
  /** Whether values keep their Dates, and `undefined` in lists. */
  readonly keepsDates: boolean;
  readonly awaitsCancelledActivities: boolean;
  readonly sharesRetryTimers: boolean;
  newPromise(executor: Executor): CallPromise;
  /** What a step's `idempotencyKey` is made of. */
  keyOf(step: Call): string;
}

/** What a call needs of its run. */
export interface Caller {
  readonly commands: Commands;
  readonly timers: Timers;
  readonly clock: Clock;
  readonly rules: CallRules;
  /** Returns the call's number. */
  opened(call: Call): number;
  /** The call has stopped early. The run chooses when to reject it. */
  cancelled(call: Call): void;
  settled(call: Call): void;
}

export abstract class Call {
  readonly number: number;
  readonly promise: CallPromise;
  readonly scope = currentScope();
  /** Whether it has effects outside the run. Otherwise it only waits. */
  abstract readonly isWork: boolean;
  isCancelled = false;
  isRejected = false;
  error?: unknown;
  /** The option by which the code can stop it. */
  signal?: AbortSignal;
  /** What has stopped it, unless that is the cancellation of edition 1. */
  stop?: Pick<Caller, 'cancelled' | 'settled'>;
  onSettled?: () => void;
  protected cancelTimer?: () => void;
  #resolve!: (value: unknown) => void;
  #reject!: (error: unknown) => void;

  /** `label` names the call in errors. */
  constructor(
    protected readonly run: Caller,
    readonly label: string,
  ) {
    this.promise = run.rules.newPromise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.number = run.opened(this);
  }

  abstract begin(): void;

  cancel(): void {
    this.isCancelled = true;
    this.cancelTimer?.();
    this.run.cancelled(this);
  }

  reject(error: unknown): void {
    this.isRejected = true;
    this.error = error;
    this.#settle();
    this.promise.markAsHandled();
    this.#reject(error);
  }

  protected resolve(value?: unknown): void {
    this.#settle();
    this.#resolve(value);
  }

  /** Resolves the call with the first of these values. */
  protected resolveStored(payloads?: Payload[], wrap?: (value: unknown) => unknown): void {
    try {
      const [value] = unpack(
        payloads?.slice(0, 1),
        `the value of ${this.label}`,
        this.run.rules.keepsDates,
      );
      this.resolve(wrap ? wrap(value) : value);
    } catch (error) {
      this.reject(error);
    }
  }

  /** The purpose is part of the id, so a replay compares it, and the server can name it. */
  protected timerId(purpose: string): string {
    return Buffer.from(`${this.number}-${purpose.slice(0, PURPOSE_MAX)}`).toString();
  }

  protected startTimer(timerId: string, duration: number, fire: () => void): void {
    this.cancelTimer = this.run.timers.wait(timerId, duration, fire);
  }

  #settle(): void {
    this.cancelTimer?.();
    this.onSettled?.();
    this.run.settled(this);
  }
}
