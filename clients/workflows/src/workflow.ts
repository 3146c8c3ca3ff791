// What the code of a workflow sees.

import { checkName } from './options.js';

/** Milliseconds, or text such as "30s", "1h 30m" or "2 days". */
export type Duration = number | string;

/** A value after its way through JSON, on which a Date becomes a string. */
export type Stored<T> = unknown extends T
  ? T
  : T extends Uint8Array
    ? Uint8Array
    : T extends { toJSON(): infer Json }
      ? Json
      : T extends object
        ? { [Key in keyof T]: Stored<T[Key]> }
        : T;

export interface Retry {
  /** How often it may run in all. The default is 10, and Infinity is allowed. */
  attempts?: number;
  /** The pause after the first failure. The default is a second. */
  initialDelay?: Duration;
  /** Each pause is so many times the one before. The default is 2. */
  factor?: number;
  /** The longest pause. The default is 5 minutes. */
  maxDelay?: Duration;
}

export interface StepOptions {
  retry?: Retry;
  /** An attempt that takes longer is aborted, and counts as failed. By default it may take any time. */
  timeout?: Duration;
}

export interface StepInfo {
  /** It counts from 1. An attempt that a crash has ended runs again with the same number. */
  readonly attempt: number;
  /** Aborted after a timeout or a cancellation, and when nobody will take the result. */
  readonly signal: AbortSignal;
  /** The same in all attempts of this step, and different for every other step and run. */
  readonly idempotencyKey: string;
}

export interface ActivityOptions {
  /** The default is the workflow's task queue. */
  taskQueue?: string;
  /** For one attempt. The default is 5 minutes. */
  timeout?: Duration;
  /** An attempt fails if its worker sends no heartbeat for so long. */
  heartbeatTimeout?: Duration;
  retry?: Retry;
  /** The key by which the server shares a task queue fairly, and applies limits per key. */
  fairnessKey?: string;
}

export interface Context {
  readonly workflowId: string;
  readonly runId: string;
  /** Runs a function at least once, and records its result. No other step of the run may have this name. */
  step<T>(name: string, run: (info: StepInfo) => T | PromiseLike<T>, options?: StepOptions): Promise<Stored<T>>;
  sleep(duration: Duration): Promise<void>;
  /** Takes the next signal of this name, and returns its first argument. After the timeout, it returns undefined. */
  signal<T = unknown>(name: string): Promise<T>;
  signal<T = unknown>(name: string, options: { timeout?: Duration }): Promise<T | undefined>;
  /** Runs an activity on any worker of its task queue, in any SDK. */
  activity<T = unknown>(name: string, args?: readonly unknown[], options?: ActivityOptions): Promise<T>;
}

export interface Workflow<Args extends unknown[] = never, Result = unknown> {
  readonly name: string;
  readonly run: (ctx: Context, ...args: Args) => Promise<Result>;
}

/** The function runs again whenever its run is replayed. So it leaves I/O, clocks and random numbers to steps. */
export function workflow<Args extends unknown[], Result>(name: string, run: (ctx: Context, ...args: Args) => Promise<Result>): Workflow<Args, Result> {
  checkName(name, 'the name of a workflow');
  if (typeof run !== 'function') throw new TypeError(`workflow "${name}" needs a function`);
  return { name, run };
}
