// Checks the arguments of the methods of `ctx`, and creates their calls.

import {
  checkName,
  checkOptions,
  optionalMilliseconds,
  toActivityRetryPolicy,
  toMilliseconds,
  toRetryPolicy,
  toTaskTimeout,
} from '../../options.js';
import { pack } from '../../wire/payloads.js';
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
import { Child } from './child.js';
import { Continuation } from './continuation.js';
import { Step } from './step.js';
import { Condition, SignalWait, Sleep } from './waits.js';

const ACTIVITY_OPTIONS = ['taskQueue', 'timeout', 'heartbeatTimeout', 'retry', 'fairnessKey'];
const ACTIVITY_TIMEOUT = 300_000;
/** The API's count has 32 bits, and 0 means no limit. */
const ATTEMPTS_MAX = 2 ** 31 - 1;

type WaitOptions = { timeout?: Duration };
type Named = { name: string } | string;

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
  checkOptions(options, ['retry', 'timeout'], 'ctx.step');
  const timeout = optionalMilliseconds(options.timeout, 'the timeout of a step');
  return new Step(run, name, code, toRetryPolicy(options.retry), timeout);
}

export function sleep(run: Run, duration: Duration): Sleep {
  return new Sleep(run, toMilliseconds(duration, 'the duration of ctx.sleep'));
}

export function signal(run: Run, name: string, options: WaitOptions = {}): SignalWait {
  checkName(name, 'the name of a signal');
  return new SignalWait(run, name, run.signals, timeoutOf(options, 'ctx.signal'));
}

export function condition(run: Run, holds: () => unknown, options: WaitOptions = {}): Condition {
  checkFunction(holds, 'ctx.until(() => isApproved)');
  return new Condition(run, holds, timeoutOf(options, 'ctx.until'));
}

function timeoutOf(options: WaitOptions, method: string): number | undefined {
  checkOptions(options, ['timeout'], method);
  return optionalMilliseconds(options.timeout, `the timeout of ${method}`);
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
  const { taskQueue = run.facts.taskQueue, fairnessKey } = options;
  checkName(taskQueue, 'the task queue of an activity');
  if (fairnessKey !== undefined) checkName(fairnessKey, 'fairnessKey');
  const timeout = toMilliseconds(options.timeout ?? ACTIVITY_TIMEOUT, 'the timeout of an activity');
  const { attempts, initialDelay, factor, maxDelay } = toActivityRetryPolicy(options.retry);
  return new Activity(run, name, {
    taskQueue: { name: taskQueue },
    input: pack(args, `the input of activity "${name}"`, run.facts.bytesMax),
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
}

export function child(run: Run, workflow: Named, options: ChildOptions = {}): Child {
  return anyChild(run, workflow, options, false);
}

export function detachedChild(run: Run, workflow: Named, options: ChildOptions = {}): Child {
  return anyChild(run, workflow, options, true);
}

function anyChild(run: Run, workflow: Named, options: ChildOptions, isDetached: boolean): Child {
  const name = typeof workflow === 'string' ? workflow : workflow?.name;
  checkName(name, 'the name of a child workflow');
  checkOptions(options, ['id', 'args', 'taskQueue', 'taskTimeout'], `the start of child "${name}"`);
  const { id, args = [], taskQueue = run.facts.taskQueue } = options;
  if (id !== undefined) checkName(id, 'the id of a child');
  checkName(taskQueue, 'the task queue of a child');
  checkArguments(args, `child "${name}"`);
  const input = pack(args, `the input of child "${name}"`, run.facts.bytesMax);
  const taskTimeout = toTaskTimeout(options.taskTimeout);
  return new Child(run, name, { id, input, taskQueue, taskTimeout, isDetached });
}

export function continuation(run: Run, ...args: unknown[]): Continuation {
  const input = pack(args, 'the input of ctx.continueAsNew', run.facts.bytesMax);
  const otherHandlers = run.runningHandlers - (currentScope()?.isHandler ? 1 : 0);
  return new Continuation(run, input, otherHandlers);
}

function checkArguments(args: unknown, label: string): void {
  if (!Array.isArray(args)) throw new TypeError(`the arguments of ${label} must be an array`);
}

export function checkFunction(code: unknown, example: string): void {
  if (typeof code !== 'function') throw new TypeError(`a function is missing, as in ${example}`);
}
