// The `ctx` of a run. It checks the arguments, and makes calls.

import { AsyncResource } from 'node:async_hooks';
import { Activity, SignalWait, Sleep, Step } from './calls.js';
import type { Machine } from './machine.js';
import { checkName, checkOptions, optionalMilliseconds, toMilliseconds, toRetryPolicy } from './options.js';
import { pack } from './payloads.js';
import type { ActivityOptions, Context, Duration, StepInfo, StepOptions } from './workflow.js';

const ACTIVITY_TIMEOUT = 300_000;
/** The API's count has 32 bits, and 0 means no limit. */
const ATTEMPTS_MAX = 2 ** 31 - 1;

export interface RunFacts {
  readonly workflowId: string;
  readonly runId: string;
  readonly taskQueue: string;
  /** The server's limit for a payload. */
  readonly bytesMax: number;
}

export function createContext(run: Machine): Context {
  return {
    workflowId: run.facts.workflowId,
    runId: run.facts.runId,
    step: (name, body, options) => run.call(() => step(run, name, body, options)),
    sleep: (duration) => run.call(() => new Sleep(run, toMilliseconds(duration, 'the duration of ctx.sleep'))),
    signal: <T>(name: string, options?: { timeout?: Duration }) => run.call<T>(() => signal(run, name, options)),
    activity: (name, args, options) => run.call(() => activity(run, name, args, options)),
  };
}

function step(run: Machine, name: string, body: (info: StepInfo) => unknown, options: StepOptions = {}): Step {
  checkName(name, 'the name of a step');
  if (typeof body !== 'function') throw new TypeError(`step "${name}" needs a function, as in ctx.step(name, () => work())`);
  checkOptions(options, ['retry', 'timeout'], 'ctx.step');
  const scope = new AsyncResource('Step');
  return new Step(run, name, (info) => scope.runInAsyncScope(body, undefined, info), toRetryPolicy(options.retry), optionalMilliseconds(options.timeout, 'the timeout of a step'));
}

function signal(run: Machine, name: string, options: { timeout?: Duration } = {}): SignalWait {
  checkName(name, 'the name of a signal');
  checkOptions(options, ['timeout'], 'ctx.signal');
  return new SignalWait(run, name, run.arrivedSignals(name), optionalMilliseconds(options.timeout, 'the timeout of ctx.signal'));
}

function activity(run: Machine, name: string, args: readonly unknown[] = [], options: ActivityOptions = {}): Activity {
  checkName(name, 'the name of an activity');
  if (!Array.isArray(args)) throw new TypeError(`the arguments of activity "${name}" must be an array`);
  checkOptions(options, ['taskQueue', 'timeout', 'heartbeatTimeout', 'retry', 'fairnessKey'], 'ctx.activity');
  const { taskQueue = run.facts.taskQueue, fairnessKey } = options;
  checkName(taskQueue, 'the task queue of an activity');
  if (fairnessKey !== undefined) checkName(fairnessKey, 'fairnessKey');
  const { attempts, initialDelay, factor, maxDelay } = toRetryPolicy(options.retry);
  return new Activity(run, name, {
    taskQueue: { name: taskQueue },
    input: pack(args, `the input of activity "${name}"`, run.facts.bytesMax),
    startToCloseTimeout: toMilliseconds(options.timeout ?? ACTIVITY_TIMEOUT, 'the timeout of an activity'),
    heartbeatTimeout: optionalMilliseconds(options.heartbeatTimeout, 'heartbeatTimeout'),
    retryPolicy: { initialInterval: initialDelay, backoffCoefficient: factor, maximumInterval: maxDelay, maximumAttempts: attempts > ATTEMPTS_MAX ? 0 : attempts },
    priority: fairnessKey === undefined ? undefined : { fairnessKey },
  });
}
