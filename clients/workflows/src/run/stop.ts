// Ends calls early: those of a cancelled run, of a race's losers, or of an aborted signal.
//
// The code gets the rejections only when the stopped work has ended, so that its clean-up knows of
// each step that has succeeded all the same.

import type { Call } from './calls/call.js';

export class Stop {
  /** The calls that it has rejected, and those that have succeeded all the same. */
  readonly rejected: Call[] = [];
  readonly succeeded: Call[] = [];
  /** The work that may still succeed. */
  readonly #stopping = new Set<Call>();
  readonly #toReject: Call[] = [];

  /** It adds itself to the set `active` until its calls have settled. They reject with `reason`. */
  constructor(
    private readonly active: Set<Stop>,
    readonly reason: unknown,
  ) {}

  /** Stops those of the open calls that nothing has stopped yet. */
  end(open: readonly Call[]): void {
    const calls = open.filter((call) => !call.isCancelled);
    for (const call of calls) this.#add(call);
    for (const call of calls) call.cancel();
  }

  /** For a call that has not begun. */
  refuse(call: Call): void {
    this.#add(call);
    call.isCancelled = true;
    this.cancelled(call);
  }

  cancelled(call: Call): void {
    this.#stopping.delete(call);
    this.#toReject.push(call);
  }

  settled(call: Call): void {
    this.#stopping.delete(call);
    if (!call.isRejected) this.succeeded.push(call);
    if (this.#stopping.size + this.#toReject.length === 0) this.active.delete(this);
  }

  /** Returns whether it has rejected a call. */
  rejectNext(): boolean {
    const call = this.#stopping.size === 0 ? this.#toReject.shift() : undefined;
    if (!call) return false;
    this.rejected.push(call);
    call.reject(this.reason);
    return true;
  }

  #add(call: Call): void {
    call.stop = this;
    this.#stopping.add(call);
    this.active.add(this);
  }
}
