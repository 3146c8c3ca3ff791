// A run without flag 1 has the legacy rules. Its cancellation rejects the open calls, or else the
// next one.

import { CancelledError } from '../errors.js';
import type { Call } from '../run/calls/call.js';
import { Continuation, isShielded } from '../run/calls/continuation.js';
import { flagsOf, isCommit } from '../run/flags.js';
import type { HistoryEvent } from '../wire/messages.js';
import type { CancellationRules } from './cancellation.js';

/** A cancellation stops all branches, a race's loser takes no signal, and retries share timers. */
export const RULES_FLAG = 1;

/**
 * A worker of an earlier version may also take over a run with the flag. Once it has written a
 * command, the history fits its rules, and so the run keeps them.
 */
export function hasLegacyRules(history: readonly HistoryEvent[]): boolean {
  let hasFlag = false;
  for (const [index, event] of history.entries()) {
    if (!isCommit(event)) continue;
    if (flagsOf(event).includes(RULES_FLAG)) hasFlag = true;
    else if (!hasFlag || isLegacyCommand(history[index + 1])) return true;
  }
  return false;
}

function isLegacyCommand(event: HistoryEvent = {}): boolean {
  return Boolean(
    event.markerRecorded ??
    event.timerStarted ??
    event.timerCanceled ??
    event.activityTaskScheduled ??
    event.activityTaskCancelRequested ??
    event.workflowExecutionCompleted ??
    event.workflowExecutionFailed ??
    event.workflowExecutionCanceled,
  );
}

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
