// What the code of a workflow sees.

import { checkName, checkOptions } from './options.js';
import type { Duration, Retry, StepInfo, Stored } from './types.js';

export type { Duration, Retry, StepInfo, Stored, StoredError, StreamWriter } from './types.js';

export interface StepOptions {
  retry?: Retry | undefined;
  /** An attempt that takes longer is aborted, and counts as failed. There is no default. */
  timeout?: Duration | undefined;
}

export interface ActivityOptions {
  /** The default is the workflow's task queue. */
  taskQueue?: string | undefined;
  /** For one attempt. The default is 5 minutes. */
  timeout?: Duration | undefined;
  /** An attempt fails if its worker sends no heartbeat for this long. */
  heartbeatTimeout?: Duration | undefined;
  retry?: Omit<Retry, 'if'> | undefined;
  /** The key by which the server shares a task queue fairly, and applies limits per key. */
  fairnessKey?: string | undefined;
}

export interface ChildOptions<Args extends unknown[] = unknown[]> {
  /** The child's workflow id. The default has its name, and the run id of its parent. */
  id?: string | undefined;
  args?: Args;
  /** The default is the parent's task queue. */
  taskQueue?: string | undefined;
  /** How long after a worker's death another one goes on. The default is 10 seconds. */
  taskTimeout?: Duration | undefined;
}

/** The options are required if the workflow needs arguments. */
type ChildOptionsFor<Args extends unknown[]> = [] extends Args
  ? [options?: ChildOptions<Args>]
  : [options: ChildOptions<Args> & { args: Args }];

export interface StartedChild {
  readonly workflowId: string;
  readonly runId: string;
}

export interface Context {
  readonly workflowId: string;
  readonly runId: string;
  readonly isCancelled: boolean;
  /** Whether no handler of `on` is running. */
  readonly allHandlersFinished: boolean;
  /** Whether the history has grown so long that the server advises `continueAsNew`. */
  readonly shouldContinueAsNew: boolean;
  /** Runs a function, and records its result. No other step of the run may have this name. */
  step<T>(
    name: string,
    run: (info: StepInfo) => T | PromiseLike<T>,
    options?: StepOptions,
  ): Promise<Stored<T>>;
  sleep(duration: Duration): Promise<void>;
  /** Returns the first argument of the next signal of this name, or undefined at the timeout. */
  signal<T = unknown>(name: string): Promise<T>;
  signal<T = unknown>(
    name: string,
    options: { timeout?: Duration | undefined },
  ): Promise<T | undefined>;
  /** Runs an activity on any worker of its task queue, in any SDK. */
  activity<T = unknown>(
    name: string,
    args?: readonly unknown[],
    options?: ActivityOptions,
  ): Promise<T>;
  /** Handles the signals of this name, also earlier ones. The returned function ends that. */
  on<Args extends unknown[]>(name: string, handler: (...args: Args) => unknown): () => void;
  /** Waits for a condition about the function's own variables. Returns false at the timeout. */
  until(condition: () => unknown, options?: { timeout?: Duration | undefined }): Promise<boolean>;
  /** Answers the queries of this name. The handler must return at once, and change nothing. */
  query<Args extends unknown[]>(name: string, handler: (...args: Args) => unknown): void;
  /** Protects the calls that the function makes from a cancellation of the run. */
  shield<T>(run: () => T | PromiseLike<T>): Promise<T>;
  /** Runs another workflow, and returns its result. It is cancelled with this run. */
  child<Result = unknown>(workflow: string, options?: ChildOptions): Promise<Result>;
  child<Args extends unknown[], Result>(
    workflow: Workflow<Args, Result>,
    ...options: NoInfer<ChildOptionsFor<Args>>
  ): Promise<Stored<Result>>;
  /** Starts another workflow, which outlives this run. */
  startChild(workflow: string, options?: ChildOptions): Promise<StartedChild>;
  startChild<Args extends unknown[]>(
    workflow: Workflow<Args>,
    ...options: NoInfer<ChildOptionsFor<Args>>
  ): Promise<StartedChild>;
  /** Ends this run, and starts the workflow again with these arguments and the unread signals. */
  continueAsNew(...args: unknown[]): Promise<never>;
  /** False in a run that passed this place before the code had the call, and otherwise true. */
  patched(name: string): boolean;
}

export interface WorkflowOptions {
  /** With "strict", only the calls in `ctx.shield` work after a cancellation. */
  readonly cancellation?: 'strict';
}

export interface Workflow<
  Args extends unknown[] = never,
  Result = unknown,
> extends WorkflowOptions {
  readonly name: string;
  readonly run: (ctx: Context, ...args: Args) => Promise<Result>;
}

/** The function runs again at each replay. So it leaves I/O, clocks and random numbers to steps. */
export function workflow<Args extends unknown[], Result>(
  name: string,
  run: (ctx: Context, ...args: Args) => Promise<Result>,
  options: WorkflowOptions = {},
): Workflow<Args, Result> {
  checkName(name, 'the name of a workflow');
  if (typeof run !== 'function') throw new TypeError(`workflow "${name}" needs a function`);
  checkOptions(options, ['cancellation'], `workflow "${name}"`);
  if (options.cancellation !== undefined && options.cancellation !== 'strict') {
    throw new TypeError(`cancellation must be "strict", but is "${options.cancellation}"`);
  }
  return { ...options, name, run };
}
