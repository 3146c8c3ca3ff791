// Checks the arguments of the methods of `ctx`, and creates their calls.

import {
  type Named,
  checkName,
  checkOptions,
  millisecondsUntil,
  nameOf,
  optionalMilliseconds,
  toActivityRetryPolicy,
  toMilliseconds,
  toRetryPolicy,
  toTaskTimeout,
} from '../../options.js';
import { traceHeader } from '../../tracing.js';
import type {
  ActivityOptions,
  ChildOptions,
  Duration,
  StepInfo,
  StepOptions,
} from '../../workflow.js';
import type { Run } from '../run.js';
import { currentScope } from '../scope.js';
import { Activity } from './activity.js';
import type { Call } from './call.js';
import { Child } from './child.js';
import { Continuation } from './continuation.js';
import { Step } from './step.js';
import { Condition, SignalWait, Sleep } from './waits.js';

const ACTIVITY_OPTIONS = [
  'taskQueue',
  'timeout',
  'heartbeatTimeout',
  'retry',
  'fairnessKey',
  'signal',
];
const CHILD_OPTIONS = ['id', 'args', 'taskQueue', 'taskTimeout', 'signal'];
const NUMBER_MAX = 30 * 365 * 86_400_000;
const ACTIVITY_TIMEOUT = 300_000;
/** The API's count has 32 bits, and 0 means no limit. */
const ATTEMPTS_MAX = 2 ** 31 - 1;

type WaitOptions = { timeout?: Duration | Date };
type Stoppable = { signal?: AbortSignal | undefined };

export function step(
  run: Run,
  name: string,
  code: (info: StepInfo) => unknown,
  options: StepOptions = {},
): Step {
  checkName(name, 'the name of a step');
  if (typeof code !== 'function') {
    throw new TypeError(`step "${name}" needs a function, as in ctx.step(name, () => work())`);
  }
  checkOptions(options, ['retry', 'timeout', 'signal'], 'ctx.step');
  checkSignal(options);
  const timeout = optionalMilliseconds(options.timeout, 'the timeout of a step');
  return withSignal(new Step(run, name, code, toRetryPolicy(options.retry), timeout), options);
}

export function sleep(run: Run, duration: Duration | Date): Sleep {
  return new Sleep(run, waitTime(run, duration, 'the duration of ctx.sleep'));
}

export function signal(run: Run, signal: Named, options: WaitOptions = {}): SignalWait {
  return new SignalWait(
    run,
    [nameOf(signal, 'the name of a signal')],
    timeoutOf(run, options, 'ctx.signal'),
  );
}

export function selection(
  run: Run,
  signals: readonly Named[] | Record<string, Named>,
  options: WaitOptions = {},
): SignalWait {
  const names = Object.values(typeof signals === 'object' ? (signals ?? {}) : {}).map((it) =>
    nameOf(it, 'the name of a signal'),
  );
  if (names.length === 0) {
    throw new TypeError("ctx.select needs signals, as in ['approve', 'reject']");
  }
  const keys = Array.isArray(signals) ? names : Object.keys(signals);
  return new SignalWait(run, names, timeoutOf(run, options, 'ctx.select'), keys);
}

export function condition(run: Run, holds: () => unknown, options: WaitOptions = {}): Condition {
  checkFunction(holds, 'ctx.until(() => isApproved)');
  return new Condition(run, holds, timeoutOf(run, options, 'ctx.until'));
}

function timeoutOf(run: Run, options: WaitOptions, method: string): number | undefined {
  checkOptions(options, ['timeout'], method);
  const { timeout } = options;
  return timeout === undefined ? undefined : waitTime(run, timeout, `the timeout of ${method}`);
}

/** As a duration, `ctx.now() + 500` would be more than 50 years. */
function waitTime(run: Run, end: Duration | Date, what: string): number {
  if (run.rules.edition === 2 && typeof end === 'number' && end > NUMBER_MAX && end < Infinity) {
    throw new TypeError(`${what} is a number of more than 30 years; for a time, pass a Date`);
  }
  return millisecondsUntil(end, run.clock.now, what);
}

export function activity(
  run: Run,
  name: string,
  args: readonly unknown[] = [],
  options: ActivityOptions = {},
): Activity {
  checkName(name, 'the name of an activity');
  checkArguments(args, `activity "${name}"`);
  checkOptions(options, ACTIVITY_OPTIONS, 'ctx.activity');
  checkSignal(options);
  const { taskQueue = run.facts.taskQueue, fairnessKey } = options;
  checkName(taskQueue, 'the task queue of an activity');
  if (fairnessKey !== undefined) checkName(fairnessKey, 'fairnessKey');
  const timeout = toMilliseconds(options.timeout ?? ACTIVITY_TIMEOUT, 'the timeout of an activity');
  const { attempts, initialDelay, factor, maxDelay } = toActivityRetryPolicy(options.retry);
  const call = new Activity(run, name, {
    taskQueue: { name: taskQueue },
    header: traceHeader(),
    input: run.pack(args, `the input of activity "${name}"`),
    startToCloseTimeout: timeout,
    heartbeatTimeout: optionalMilliseconds(options.heartbeatTimeout, 'heartbeatTimeout'),
    retryPolicy: {
      initialInterval: initialDelay,
      backoffCoefficient: factor,
      maximumInterval: maxDelay,
      maximumAttempts: attempts > ATTEMPTS_MAX ? 0 : attempts,
    },
    priority: fairnessKey === undefined ? undefined : { fairnessKey },
  });
  return withSignal(call, options);
}

export function child(run: Run, workflow: Named, options: ChildOptions = {}): Child {
  return anyChild(run, workflow, options, false);
}

export function detachedChild(run: Run, workflow: Named, options: ChildOptions = {}): Child {
  return anyChild(run, workflow, options, true);
}

function anyChild(run: Run, workflow: Named, options: ChildOptions, isDetached: boolean): Child {
  const name = nameOf(workflow, 'the name of a child workflow');
  checkOptions(options, CHILD_OPTIONS, `the start of child "${name}"`);
  checkSignal(options);
  const { id, args = [], taskQueue = run.facts.taskQueue } = options;
  if (id !== undefined) checkName(id, 'the id of a child');
  checkName(taskQueue, 'the task queue of a child');
  checkArguments(args, `child "${name}"`);
  const input = run.pack(args, `the input of child "${name}"`);
  const taskTimeout = toTaskTimeout(options.taskTimeout);
  const start = { id, input, header: traceHeader(), taskQueue, taskTimeout, isDetached };
  return withSignal(new Child(run, name, start), options);
}

export function continuation(run: Run, ...args: unknown[]): Continuation {
  const input = run.pack(args, 'the input of ctx.continueAsNew');
  const otherHandlers = run.runningHandlers - (currentScope()?.isHandler ? 1 : 0);
  return new Continuation(run, input, otherHandlers);
}

function checkSignal({ signal }: Stoppable): void {
  if (signal !== undefined && typeof signal?.addEventListener !== 'function') {
    throw new TypeError('the option signal must be the signal of an AbortController');
  }
}

function withSignal<T extends Call>(call: T, { signal }: Stoppable): T {
  call.signal = signal;
  return call;
}

function checkArguments(args: unknown, label: string): void {
  if (!Array.isArray(args)) throw new TypeError(`the arguments of ${label} must be an array`);
}

export function checkFunction(code: unknown, example: string): void {
  if (typeof code !== 'function') throw new TypeError(`a function is missing, as in ${example}`);
}
