// What a cancellation does to a run's calls.
//
// It stops the open calls outside `ctx.shield`, and no later one begins unless it cleans up. The
// code gets the rejections only when the cancelled work has ended, so that its clean-up knows of
// each step that has succeeded all the same.

import { CancelledError } from '../errors.js';
import type { Call } from '../run/calls/call.js';
import { isShielded } from '../run/calls/continuation.js';
import type { Method } from '../run/rules.js';
import type { CleanUp } from './clean-up.js';
import { usageOf } from './watched.js';

export interface CancellationRules {
  isRequested: boolean;
  request(open: readonly Call[]): void;
  /** Returns whether the call may begin. Otherwise it will be rejected. */
  admit(call: Call, method: Method): boolean;
  cancelled(call: Call): void;
  settled(call: Call): void;
  /** Rejects the next call that waits for that, if there is one. */
  deliverNext(): boolean;
  endTurn(hasMadeCalls: boolean): void;
}

export class Cancellation implements CancellationRules {
  isRequested = false;
  /** The cancelled work that may still succeed. A race's loser delays nothing. */
  readonly #stopping = new Set<Call>();
  readonly #toReject: Call[] = [];

  /** `cleanUp` is there if the history has a cancellation. */
  constructor(private readonly cleanUp?: CleanUp) {}

  request(open: readonly Call[]): void {
    this.isRequested = true;
    for (const call of open.filter((it) => !isShielded(it))) {
      if (!usageOf(call).hasLost) this.#stopping.add(call);
      this.cleanUp?.cancelled(call);
      call.cancel();
    }
  }

  admit(call: Call, method: Method): boolean {
    if (!this.isRequested) {
      this.cleanUp?.observe(call, method);
      return true;
    }
    if (isShielded(call)) {
      this.cleanUp?.shielded(call, method);
      return true;
    }
    if (this.cleanUp?.admit(call, method)) return true;
    call.isCancelled = true;
    this.cancelled(call);
    return false;
  }

  cancelled(call: Call): void {
    this.#stopping.delete(call);
    this.#toReject.push(call);
  }

  settled(call: Call): void {
    this.#stopping.delete(call);
    this.cleanUp?.settled(call);
  }

  deliverNext(): boolean {
    const call = this.#stopping.size === 0 ? this.#toReject.shift() : undefined;
    call?.reject(new CancelledError());
    return call !== undefined;
  }

  endTurn(): void {
    this.cleanUp?.endTurn();
  }
}
