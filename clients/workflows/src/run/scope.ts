// Tells which run the current code belongs to, also after an `await`.

import { AsyncLocalStorage } from 'node:async_hooks';

export interface RunFacts {
  readonly workflowId: string;
  readonly runId: string;
  readonly taskQueue: string;
  /** The server's limit for a payload. */
  readonly bytesMax: number;
}

/** What the process may tell a run about its code. */
export interface ScopedRun {
  readonly facts: RunFacts;
  /** A promise is rejected, and nothing awaits it yet. */
  unhandled(promise: Promise<unknown>, error: unknown): void;
  handled(promise: Promise<unknown>): void;
  /** Passes a text about the run to the worker's `onError`. */
  report(text: string, cause?: unknown): void;
  /** For edition 1: a race is decided. These members are no calls of `ctx`, but may hide some. */
  raceDecided?: ((branches: readonly Promise<unknown>[]) => void) | undefined;
}

export interface ActivityInfo {
  /** It counts from 1. */
  readonly attempt: number;
  /** Aborted after a timeout or a cancellation, and when nobody will take the result. */
  readonly signal: AbortSignal;
}

/** The attempt of a step, as a line of the log names it. */
export interface StepPlace {
  readonly step: string;
  readonly stepId: string;
  readonly attempt: number;
}

export interface LogLine extends Partial<StepPlace> {
  readonly time: number;
  readonly level: string;
  readonly message: string;
}

/** One function of a `ctx.race`. */
export interface Branch {
  readonly outer?: Branch | undefined;
}

export interface Scope {
  readonly run: ScopedRun;
  readonly kind: 'workflow' | 'step';
  /** Set in a step. */
  readonly place?: StepPlace;
  /** The `ctx.shield` that the code is in. It is open until its function has ended. */
  readonly shield?: { isOpen: boolean };
  /** The innermost function of a `ctx.race` that the code is in. */
  readonly branch?: Branch | undefined;
  /** The branch around the innermost shield. Neither it nor those around it can stop the code. */
  readonly shieldedFrom?: Branch | undefined;
  /** Set in an activity. `claimId` names its permit. */
  readonly activity?: { readonly info: ActivityInfo; readonly claimId: string };
  readonly isHandler?: boolean;
}

const KEY = Symbol.for('steadfast-workflows.scope');
const shared = globalThis as { [KEY]?: AsyncLocalStorage<Scope> };
/** All copies of this package use the storage of the first one. */
const storage = (shared[KEY] ??= new AsyncLocalStorage());

export function currentScope(): Scope | undefined {
  return storage.getStore();
}

export function inScope<T>(scope: Scope, code: () => T): T {
  return storage.run(scope, code);
}
