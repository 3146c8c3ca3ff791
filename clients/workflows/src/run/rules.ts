// What differs between the editions, and how a history says which one a run has. A rule that changes
// a replay needs a flag in the run's commits (docs/internals/small-sdk.md#editions).

import type { Edition } from '../types.js';
import { Fault, SDK_NAME } from '../wire/failures.js';
import type { HistoryEvent } from '../wire/messages.js';
import type { Call, CallPromise, Executor } from './calls/call.js';
import type { Step } from './calls/step.js';
import type { Signals } from './signals.js';

/** Each is also the flag of its edition. */
export const EDITIONS: readonly Edition[] = [1, 2];

/** It ends the identity of a commit by which a worker passes a task on without running the code. */
export const HANDS_BACK = ' (hands back)';

/** A method of `ctx`. */
export type Method = (...args: never) => unknown;

export interface Rules {
  readonly edition: Edition;
  /** For the metadata of each commit. */
  readonly flags: number[];
  readonly signals: Signals;
  readonly isCancelled: boolean;
  readonly shouldContinueAsNew: boolean;
  /** Whether values keep their Dates, and `undefined` in lists. */
  readonly keepsDates: boolean;
  readonly awaitsCancelledActivities: boolean;
  readonly sharesRetryTimers: boolean;
  newPromise(executor: Executor): CallPromise;
  /** Begins the call, or arranges its rejection. */
  begin(call: Call, method: Method): void;
  /** What a step's `idempotencyKey` is made of. */
  keyOf(step: Step): string;
  cancel(open: readonly Call[]): void;
  /** Returns whether the function will get the error. Otherwise the run fails with it. */
  passOn(handlerError: unknown): boolean;
  /** A call has stopped because of the cancellation. */
  cancelled(call: Call): void;
  settled(call: Call): void;
  /** Gives the code an outcome that needs no further event. Returns false if there is none. */
  deliverNext(): boolean;
  endTurn(): void;
  /** The code has had all its turns, and a commit may follow. */
  endTurns(): void;
  /** Whether the run stays open for this call when its function has ended. */
  mustFinish(call: Call): boolean;
  /** Whether the call is known to have lost a race. */
  hasLost(call: Call): boolean;
  /** If not, a new machine must take the whole history. */
  canTake(events: readonly HistoryEvent[]): boolean;
  prepareClose(): void;
}

/** Undefined until the first commit. */
export function recordedEdition(history: readonly HistoryEvent[]): Edition | undefined {
  const first = history.find(isCommit);
  return first && (flagsOf(first).includes(2) ? 2 : 1);
}

export function checkFlags(event: HistoryEvent): void {
  const isOurs = event.workflowTaskCompleted?.sdkMetadata?.sdkName === SDK_NAME;
  const unknown = flagsOf(event).find((flag) => !EDITIONS.includes(flag as Edition));
  if (isOurs && unknown !== undefined) {
    throw new Fault('UnknownMarker', `the history has the flag ${unknown}; upgrade ${SDK_NAME}`);
  }
}

/** Whether a worker has run the code up to this event. */
export function isCommit({ workflowTaskCompleted: completed }: HistoryEvent): boolean {
  return completed !== undefined && !completed.identity?.endsWith(HANDS_BACK);
}

export function flagsOf(event: HistoryEvent): readonly number[] {
  return event.workflowTaskCompleted?.sdkMetadata?.langUsedFlags ?? [];
}
