// What differs between the editions.

import type { Edition } from '../types.js';
import type { HistoryEvent } from '../wire/messages.js';
import type { Call, CallRules } from './calls/call.js';
import type { Signals } from './signals.js';

/** A method of `ctx`. */
export type Method = (...args: never) => unknown;

export interface Rules extends CallRules {
  readonly edition: Edition;
  /** For the metadata of each commit. */
  readonly flags: number[];
  readonly signals: Signals;
  readonly isCancelled: boolean;
  readonly shouldContinueAsNew: boolean;
  /** The promise that the code gets for that of a shield or a race. */
  track<T>(promise: Promise<T>): Promise<T>;
  /** Begins the call, or arranges its rejection. */
  begin(call: Call, method: Method): void;
  cancel(open: readonly Call[]): void;
  /** Returns whether the function will get the error. Otherwise the run fails with it. */
  passOn(handlerError: unknown): boolean;
  /** A call has stopped because of the cancellation. */
  cancelled(call: Call): void;
  settled(call: Call): void;
  /** Gives the code an outcome that needs no further event. Returns false if there is none. */
  deliverNext(): boolean;
  /** Returns a function that makes a later turn count as a part of this one. */
  suspendTurn(): () => void;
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
