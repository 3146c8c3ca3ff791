// Checks of what users pass. JavaScript has no compiler that would notice a wrong name.

import { inspect, types } from 'node:util';
import type { Duration, Retry } from './types.js';

/** The longest delay that setTimeout takes. */
export const DELAY_MAX = 2 ** 31 - 1;

const UNITS: [RegExp, number][] = [
  [/^(ms|msecs?|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];
const PART = /(\d+(?:\.\d+)?|\.\d+)\s*([a-z]+)[\s,]*/g;
const CENTURY = 36_500 * 86_400_000;

/** At least one millisecond, and at most a century. */
export function toMilliseconds(duration: Duration, what: string): number {
  const ms = typeof duration === 'string' ? parseDuration(duration.trim().toLowerCase()) : duration;
  if (typeof ms !== 'number' || Number.isNaN(ms)) {
    throw new TypeError(
      `${what} must be milliseconds, or text such as "30s" or "2 hours", ` +
        `but is ${inspect(duration)}`,
    );
  }
  return Math.min(Math.max(Math.ceil(ms), 1), CENTURY);
}

/** The same for a duration, or for the time from `now` to a date. */
export function millisecondsUntil(end: Duration | Date, now: number, what: string): number {
  if (!types.isDate(end)) return toMilliseconds(end, what);
  if (Number.isNaN(end.getTime())) throw new TypeError(`${what} is an invalid Date`);
  return toMilliseconds(end.getTime() - now, what);
}

function parseDuration(text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  if (text === '' || text.replace(PART, '') !== '') return NaN;
  const unit = (name = ''): number => UNITS.find(([names]) => names.test(name))?.[1] ?? NaN;
  return [...text.matchAll(PART)].reduce(
    (sum, [, count, name]) => sum + Number(count) * unit(name),
    0,
  );
}

export function optionalMilliseconds(
  duration: Duration | undefined,
  what: string,
): number | undefined {
  return duration === undefined ? undefined : toMilliseconds(duration, what);
}

export function toTaskTimeout(duration: Duration | undefined): number | undefined {
  const ms = optionalMilliseconds(duration, 'taskTimeout');
  if (ms && ms < 1000) throw new TypeError(`taskTimeout must be a second or more, but is ${ms} ms`);
  return ms;
}

export function checkOptions(options: unknown, names: readonly string[], what: string): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw new TypeError(
      `${what} takes an object with the options ${names.join(', ')}, but got ${inspect(options)}`,
    );
  }
  const unknown = Object.keys(options).find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new TypeError(`${what} has no option "${unknown}"; it has ${names.join(', ')}`);
  }
}

export function checkName(name: unknown, what: string): asserts name is string {
  if (typeof name !== 'string' || name === '') {
    throw new TypeError(`${what} must be a text that is not empty, but is ${inspect(name)}`);
  }
}

/** A workflow, a signal or a query, or only its name. */
export type Named = { readonly name: string } | string;

export function nameOf(named: Named, what: string): string {
  const name = (named as { name?: unknown } | undefined)?.name ?? named;
  checkName(name, what);
  return name;
}

/** The options that `serve` can also set, for all its workflows. */
export function checkRunOptions({
  edition,
  maxParallelSteps,
}: {
  edition?: unknown;
  maxParallelSteps?: number | undefined;
}): void {
  if (edition !== undefined && edition !== 1 && edition !== 2) {
    throw new TypeError(`edition must be the number 1 or 2, but is ${inspect(edition)}`);
  }
  if (maxParallelSteps !== undefined) checkCount(maxParallelSteps, 'maxParallelSteps');
}

export function checkCount(count: number, what: string): void {
  if (!(count >= 1 && (Number.isInteger(count) || count === Infinity))) {
    throw new TypeError(`${what} must be a whole number from 1 on, but is ${inspect(count)}`);
  }
}

export type RetryPolicy = Record<Exclude<keyof Retry, 'if'>, number> & Pick<Retry, 'if'>;

export function toRetryPolicy(retry: Retry = {}): RetryPolicy {
  checkOptions(retry, ['attempts', 'initialDelay', 'factor', 'maxDelay', 'if'], 'retry');
  if (retry.if !== undefined && typeof retry.if !== 'function') {
    throw new TypeError(`retry.if must be a function of the error, but is ${inspect(retry.if)}`);
  }
  const { attempts = 10, factor = 2 } = retry;
  checkCount(attempts, 'retry.attempts');
  if (!(Number.isFinite(factor) && factor >= 1)) {
    throw new TypeError(`retry.factor must be a number from 1 on, but is ${inspect(factor)}`);
  }
  const initialDelay = toMilliseconds(retry.initialDelay ?? 1000, 'retry.initialDelay');
  const maxDelay = toMilliseconds(
    retry.maxDelay ?? Math.max(initialDelay, 300_000),
    'retry.maxDelay',
  );
  return {
    attempts,
    initialDelay: Math.min(initialDelay, maxDelay),
    factor,
    maxDelay,
    if: retry.if,
  };
}

export function toActivityRetryPolicy(retry?: Retry): RetryPolicy {
  const policy = toRetryPolicy(retry);
  if (policy.if) {
    throw new TypeError(
      'an activity cannot have retry.if, because the server retries it; ' +
        'throw a NonRetryableError in the activity, or use a step',
    );
  }
  return policy;
}

/** The pause after a failed attempt, unless it was the last one. */
export function retryDelay(
  { attempts, initialDelay, factor, maxDelay }: RetryPolicy,
  attempt: number,
): number | undefined {
  return attempt < attempts
    ? Math.ceil(Math.min(initialDelay * factor ** (attempt - 1), maxDelay))
    : undefined;
}
