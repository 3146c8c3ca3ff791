// The calls of `ctx`. Each is a small machine that causes commands, and settles its promise when the history says so.

import { ActivityError, CancelledError, StepError } from './errors.js';
import { toError } from './failures.js';
import type { Machine } from './machine.js';
import type { Marker } from './marker.js';
import { type Command, CommandType, type Failure, type Payload } from './messages.js';
import type { RetryPolicy } from './options.js';
import { unpack } from './payloads.js';
import { errorsOfCalls } from './rejections.js';
import type { StepInfo } from './workflow.js';

/** The server limits ids to 1,000 bytes. */
const PURPOSE_MAX = 220;

/** A promise that knows whether any code waits for it, or for one that `then` or `catch` has made of it. */
class Watched extends Promise<unknown> {
  use = { isAwaited: false };

  override then<A, B>(onValue?: ((value: unknown) => A | PromiseLike<A>) | null, onError?: ((error: unknown) => B | PromiseLike<B>) | null): Promise<A | B> {
    // `await`, Promise.race and the like pass both functions.
    if (onValue && onError) this.use.isAwaited = true;
    return Object.assign(super.then(onValue, onError), { use: this.use });
  }
}

export abstract class Call {
  readonly number: number;
  readonly promise: Watched;
  protected cancelTimer?: () => void;
  #resolve!: (value: unknown) => void;
  #reject!: (error: unknown) => void;

  /** `label` names the call in errors. */
  constructor(protected readonly run: Machine, readonly label: string) {
    this.promise = new Watched((resolve, reject) => ([this.#resolve, this.#reject] = [resolve, reject]));
    this.number = run.opened(this);
  }

  abstract begin(): void;

  cancel(): void {
    this.reject(new CancelledError());
  }

  reject(error: Error): void {
    errorsOfCalls.add(error);
    this.cancelTimer?.();
    this.run.settled(this, error);
    // The code may await the call later.
    this.promise.catch(() => {});
    this.#reject(error);
  }

  protected resolve(payloads?: Payload[]): void {
    try {
      this.#resolve(unpack(payloads?.slice(0, 1), `the value of ${this.label}`)[0]);
    } catch (error) {
      return this.reject(error as Error);
    }
    this.cancelTimer?.();
    this.run.settled(this);
  }

  /** The purpose is part of the timer's id, so a replay compares it, and the server can name it. */
  protected startTimer(purpose: string, duration: number, fire: () => void): void {
    const timerId = Buffer.from(`${this.number}-${purpose.slice(0, PURPOSE_MAX)}`).toString();
    this.cancelTimer = this.run.timers.start(timerId, duration, fire);
  }
}

export class Sleep extends Call {
  constructor(run: Machine, private readonly duration: number) {
    super(run, 'a sleep');
  }

  begin(): void {
    this.startTimer('sleep', this.duration, () => this.resolve());
  }
}

export class SignalWait extends Call {
  /** `arrived` has the arguments of the signals of this name that no call has taken. */
  constructor(run: Machine, readonly name: string, private readonly arrived: Payload[][], private readonly timeout?: number) {
    super(run, `signal "${name}"`);
  }

  begin(): void {
    if (this.arrived.length > 0) this.take();
    else if (this.timeout) this.startTimer(`signal-${this.name}`, this.timeout, () => this.resolve());
  }

  take(): void {
    this.resolve(this.arrived.shift());
  }
}

export const cancelKey = (scheduledEventId?: number): string => `cancel activity ${scheduledEventId}`;

export class Activity extends Call {
  readonly key = `activity ${this.number}`;
  scheduledEventId?: number;

  constructor(run: Machine, readonly name: string, private readonly attributes: Command['scheduleActivityTask']) {
    super(run, `activity "${name}"`);
  }

  begin(): void {
    const scheduleActivityTask = { ...this.attributes, activityId: String(this.number), activityType: { name: this.name } };
    this.run.commands.add(this.key, { commandType: CommandType.scheduleActivityTask, scheduleActivityTask });
  }

  override cancel(): void {
    if (!this.run.commands.withdraw(this.key)) {
      const requestCancelActivityTask = { scheduledEventId: this.scheduledEventId };
      this.run.commands.add(cancelKey(this.scheduledEventId), { commandType: CommandType.requestCancelActivityTask, requestCancelActivityTask });
    }
    super.cancel();
  }

  end({ result, failure }: { result?: Payload[]; failure?: Failure }): void {
    // The server would refuse to cancel it now.
    this.run.commands.withdraw(cancelKey(this.scheduledEventId));
    if (failure) this.reject(new ActivityError(this.name, toError(failure)));
    else this.resolve(result);
  }
}

export class Step extends Call {
  attempt = 1;
  /** The attempt may begin, or has begun. Otherwise the step waits for its retry. */
  isDue = false;
  isCancelled = false;

  constructor(run: Machine, readonly name: string, readonly body: (info: StepInfo) => unknown, readonly retry: RetryPolicy, readonly timeout?: number) {
    super(run, `step "${name}"`);
  }

  begin(): void {
    this.isDue = true;
  }

  /** An attempt may be running, and may still succeed. So only a marker ends the step. */
  override cancel(): void {
    this.cancelTimer?.();
    this.isCancelled = this.isDue = true;
  }

  apply({ state, result, failure, retryIn }: Marker): void {
    if (state === 'running') return;
    this.isDue = false;
    if (state === 'completed') return this.resolve(result);
    if (state === 'cancelled') return super.cancel();
    if (retryIn === undefined) return this.reject(new StepError(this.name, this.attempt, toError(failure)));
    this.startTimer(`retry-${this.attempt}-${this.name}`, retryIn, () => this.begin());
    this.attempt++;
  }
}
