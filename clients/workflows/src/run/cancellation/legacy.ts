// The cancellation of a run with legacy rules: it rejects the open calls, or else the next one.

import { CancelledError } from '../../errors.js';
import type { Call } from '../calls/call.js';
import { Continuation } from '../calls/continuation.js';
import { type CancellationRules, isShielded } from './cancellation.js';

export class LegacyCancellation implements CancellationRules {
  isRequested = false;
  #isNew = false;
  /** The run is cancelled, and no call has told the code so. */
  #owesRejection = false;

  request(open: readonly Call[]): void {
    this.isRequested = true;
    this.#isNew = true;
    for (const call of open) if (!isShielded(call)) call.cancel();
  }

  admit(call: Call): boolean {
    const isRejected = call instanceof Continuation ? this.isRequested : this.#owesRejection;
    if (!isRejected || isShielded(call)) return true;
    call.isCancelled = true;
    this.cancelled(call);
    return false;
  }

  cancelled(call: Call): void {
    this.#owesRejection = false;
    call.reject(new CancelledError());
  }

  settled(): void {}

  deliverNext(): boolean {
    return false;
  }

  endTurn(hasMadeCalls: boolean): void {
    // If the code does not react, the calls that were rejected may all be losers of earlier races.
    if (this.#isNew) this.#owesRejection = !hasMadeCalls;
    this.#isNew = false;
  }
}
