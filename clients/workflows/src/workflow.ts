// What the code of a workflow sees.

import { checkName, checkOptions, checkRunOptions } from './options.js';
import type { Duration, Edition, Retry, StepInfo, Stored } from './types.js';

export type {
  Duration,
  Edition,
  Retry,
  StepInfo,
  Stored,
  StoredError,
  StreamWriter,
} from './types.js';

interface Stoppable {
  /**
   * Its abort in the workflow's function stops the call, which then rejects with a CancelledError.
   */
  signal?: AbortSignal | undefined;
}

interface WaitOptions {
  timeout?: Duration | Date | undefined;
}

export interface StepOptions extends Stoppable {
  retry?: Retry | undefined;
  /** An attempt that takes longer is aborted, and counts as failed. There is no default. */
  timeout?: Duration | undefined;
}

export interface ActivityOptions extends Stoppable {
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

export interface ChildOptions<Args extends unknown[] = unknown[]> extends Stoppable {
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

/** A signal's name with the types of its values. */
export interface SignalDefinition<Args extends unknown[] = unknown[]> {
  readonly name: string;
  /** It only exists for the compiler. */
  readonly types?: { signal: Args };
}

/** A query's name with the types of its answer and its arguments. */
export interface QueryDefinition<Answer = unknown, Args extends unknown[] = []> {
  readonly name: string;
  /** It only exists for the compiler. */
  readonly types?: { answer: Answer; args: Args };
}

type ValueOf<S> =
  S extends SignalDefinition<infer Args> ? (Args extends [] ? undefined : Args[0]) : unknown;
type Selectable = readonly string[] | Record<string, SignalDefinition | string>;

/** What `ctx.select` returns. For an object of signals, `name` is the key. */
export type Selected<Signals extends Selectable> = Signals extends readonly (infer Name)[]
  ? { name: Name; value: unknown }
  : { [Key in keyof Signals]: { name: Key; value: ValueOf<Signals[Key]> } }[keyof Signals];

export type Logger = Record<'debug' | 'info' | 'warn' | 'error', (...values: unknown[]) => void>;

export interface Context<E extends Edition = 1> {
  /** That of this run, which keeps it if the workflow gets another one. */
  readonly edition: Edition;
  /** Writes to the worker's `logger`, but not in a replay. */
  readonly log: Logger;
  readonly workflowId: string;
  readonly runId: string;
  readonly isCancelled: boolean;
  /** Whether no handler of `on` is running. */
  readonly allHandlersFinished: boolean;
  /** Whether the history has grown so long that the server advises `continueAsNew`. */
  readonly shouldContinueAsNew: boolean;
  /** Runs a function, and records its result. In edition 1, each step needs its own name. */
  step<T>(
    name: string,
    run: (info: StepInfo) => T | PromiseLike<T>,
    options?: StepOptions,
  ): Promise<Stored<T, E>>;
  /** The present time by the server's clock, in milliseconds since 1970. A replay gets the same. */
  now(): number;
  /** Waits for a duration, or until a date. */
  sleep(duration: Duration | Date): Promise<void>;
  /** Returns the first argument of the next signal of this name, or undefined at the timeout. */
  signal<Args extends unknown[]>(
    signal: SignalDefinition<Args>,
  ): Promise<ValueOf<SignalDefinition<Args>>>;
  signal<Args extends unknown[]>(
    signal: SignalDefinition<Args>,
    options: WaitOptions,
  ): Promise<ValueOf<SignalDefinition<Args>> | undefined>;
  signal<T = unknown>(name: string): Promise<T>;
  signal<T = unknown>(name: string, options: WaitOptions): Promise<T | undefined>;
  /** Takes the oldest of these signals, and leaves the others. Returns undefined at the timeout. */
  select<const Signals extends Selectable>(signals: Signals): Promise<Selected<Signals>>;
  select<const Signals extends Selectable>(
    signals: Signals,
    options: WaitOptions,
  ): Promise<Selected<Signals> | undefined>;
  /** Runs the functions side by side until one has ended, and stops the calls of the others. */
  race<const Branches extends readonly (() => unknown)[]>(
    branches: Branches,
  ): Promise<Awaited<ReturnType<Branches[number]>>>;
  /** Runs an activity on any worker of its task queue, in any SDK. */
  activity<T = unknown>(
    name: string,
    args?: readonly unknown[],
    options?: ActivityOptions,
  ): Promise<T>;
  /** Handles the signals of this name, also earlier ones. The returned function ends that. */
  on<Args extends unknown[]>(
    signal: SignalDefinition<Args>,
    handler: NoInfer<(...args: Args) => unknown>,
  ): () => void;
  on<Args extends unknown[]>(name: string, handler: (...args: Args) => unknown): () => void;
  /** Waits for a condition about the function's own variables. Returns false at the timeout. */
  until(condition: () => unknown, options?: WaitOptions): Promise<boolean>;
  /** Answers the queries of this name. The handler must return at once, and change nothing. */
  query<Answer, Args extends unknown[]>(
    query: QueryDefinition<Answer, Args>,
    handler: NoInfer<(...args: Args) => Answer>,
  ): void;
  query<Args extends unknown[]>(name: string, handler: (...args: Args) => unknown): void;
  /** Protects the calls that the function makes from a cancellation of the run. */
  shield<T>(run: () => T | PromiseLike<T>): Promise<T>;
  /** Runs another workflow, and returns its result. It is cancelled with this run. */
  child<Result = unknown>(workflow: string, options?: ChildOptions): Promise<Result>;
  child<Args extends unknown[], Result, OfChild extends Edition = 1>(
    workflow: Workflow<Args, Result, OfChild>,
    ...options: NoInfer<ChildOptionsFor<Args>>
  ): Promise<Stored<Result, E extends 2 ? OfChild : 1>>;
  /** Starts another workflow, which outlives this run. */
  startChild(workflow: string, options?: ChildOptions): Promise<StartedChild>;
  startChild<Args extends unknown[], OfChild extends Edition = 1>(
    workflow: Workflow<Args, unknown, OfChild>,
    ...options: NoInfer<ChildOptionsFor<Args>>
  ): Promise<StartedChild>;
  /** Ends this run, and starts the workflow again with these arguments and the unread signals. */
  continueAsNew(...args: unknown[]): Promise<never>;
  /** False in a run that passed this place before the code had the call, and otherwise true. */
  patched(name: string): boolean;
}

export interface WorkflowOptions<E extends Edition = 1> {
  /** The rules for its new runs. The default is that of `serve`, or else 1. */
  readonly edition?: E | undefined;
  /** How many steps of a run execute at a time. The default is that of `serve`, or no limit. */
  readonly maxParallelSteps?: number | undefined;
  /** For edition 1: with "strict", only the calls in `ctx.shield` work after a cancellation. */
  readonly cancellation?: 'strict';
}

export interface Workflow<
  Args extends unknown[] = never,
  Result = unknown,
  E extends Edition = 1,
> extends WorkflowOptions<E> {
  readonly name: string;
  readonly run: (ctx: Context<E>, ...args: Args) => Promise<Result>;
}

export type AnyWorkflow = Workflow | Workflow<never, unknown, 2>;

/** The function runs again at each replay. So it leaves I/O and random numbers to steps. */
export function workflow<Args extends unknown[], Result, E extends Edition = 1>(
  name: string,
  run: (ctx: Context<NoInfer<E>>, ...args: Args) => Promise<Result>,
  options: WorkflowOptions<E> = {},
): Workflow<Args, Result, NoInfer<E>> {
  checkName(name, 'the name of a workflow');
  if (typeof run !== 'function') throw new TypeError(`workflow "${name}" needs a function`);
  checkOptions(options, ['edition', 'maxParallelSteps', 'cancellation'], `workflow "${name}"`);
  checkRunOptions(options);
  if (options.cancellation !== undefined && options.cancellation !== 'strict') {
    throw new TypeError(`cancellation must be "strict", but is "${options.cancellation}"`);
  }
  return { ...options, name, run };
}

/** Lets the compiler check both ends of a signal, as in `defineSignal<[amount: number]>('pay')`. */
export function defineSignal<Args extends unknown[] = []>(name: string): SignalDefinition<Args> {
  checkName(name, 'the name of a signal');
  return { name };
}

/** The same for a query, as in `defineQuery<string>('status')`. */
export function defineQuery<Answer = unknown, Args extends unknown[] = []>(
  name: string,
): QueryDefinition<Answer, Args> {
  checkName(name, 'the name of a query');
  return { name };
}
