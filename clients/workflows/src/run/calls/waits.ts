// The calls that only wait: `ctx.sleep`, `ctx.until` and `ctx.signal`.

import type { Payload } from '../../wire/messages.js';
import { Call, type Caller } from './call.js';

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

/** What a wait needs of the signals of its run. */
export interface Mailbox {
  add(wait: SignalWait): void;
  hasUnread(name: string): boolean;
}

export class SignalWait extends Call {
  readonly isWork = false;
  /** It has timed out as a race's loser, but a signal that had come in time was still unread. */
  isOverdue = false;

  constructor(
    run: Caller,
    readonly name: string,
    private readonly mailbox: Mailbox,
    readonly timeout?: number,
  ) {
    super(run, `signal "${name}"`);
    this.promise.usage.collectCallbacks();
  }

  begin(): void {
    const timerId = this.timerId(`signal-${this.name}`);
    if (this.timeout) this.startTimer(timerId, this.timeout, () => this.timeOut());
    this.mailbox.add(this);
  }

  take(input: Payload[]): void {
    this.resolveStored(input);
  }

  timeOut(): void {
    this.isOverdue = this.mailbox.hasUnread(this.name);
    if (!this.isOverdue) this.resolve();
  }
}
