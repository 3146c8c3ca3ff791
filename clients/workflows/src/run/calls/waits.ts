// The calls that only wait: `ctx.sleep`, `ctx.until`, `ctx.signal` and `ctx.select`.

import type { Payload } from '../../wire/messages.js';
import { Call, type Caller } from './call.js';

export interface Signal {
  readonly name: string;
  readonly input: Payload[];
}

export class Sleep extends Call {
  readonly isWork = false;

  constructor(
    run: Caller,
    private readonly duration: number,
  ) {
    super(run, 'a sleep');
  }

  begin(): void {
    this.startTimer(this.timerId('sleep'), this.duration, () => this.resolve());
  }
}

export class Condition extends Call {
  readonly isWork = false;

  constructor(
    run: Caller,
    private readonly holds: () => unknown,
    private readonly timeout?: number,
  ) {
    super(run, 'a condition');
  }

  begin(): void {
    if (!this.timeout) return;
    this.startTimer(this.timerId('until'), this.timeout, () => this.resolve(false));
  }

  /** Returns whether this has settled the call. */
  check(): boolean {
    if (this.isCancelled) return false;
    try {
      const answer = this.holds();
      if (!answer) return false;
      if (answer instanceof Promise) throw new TypeError('the condition of ctx.until is async');
      this.resolve(true);
    } catch (error) {
      this.reject(error);
    }
    return true;
  }
}

export class SignalWait extends Call {
  readonly isWork = false;

  /** For `ctx.select`, `keys` has what the result calls each signal. */
  constructor(
    run: Caller,
    readonly names: readonly string[],
    private readonly timeout?: number,
    private readonly keys?: readonly string[],
  ) {
    super(run, `signal ${names.map((name) => `"${name}"`).join(' or ')}`);
  }

  begin(): void {
    const { signals } = this.run.rules;
    const timerId = this.timerId(`signal-${this.names.join(' or ')}`);
    if (this.timeout) this.startTimer(timerId, this.timeout, () => signals.timeOut(this));
    signals.add(this);
  }

  /** Whether the code could not tell this signal from the timeout. */
  isLikeTimeout({ input }: Signal): boolean {
    return Boolean(this.timeout) && !this.keys && input.length === 0;
  }

  /** Without a signal, it has timed out. */
  take(signal?: Signal): void {
    if (!signal) return this.resolve();
    const name = this.keys?.[this.names.indexOf(signal.name)];
    this.resolveStored(signal.input, name === undefined ? undefined : (value) => ({ name, value }));
  }
}
