// The attempts of steps in this process, from their start until the server has their outcomes.
//
// An attempt outlives a workflow task that is lost, as in a restart of the server. If the run's next task comes to the same worker, it
// adopts the attempt, and the step does not run again.

import { createHash } from 'node:crypto';
import type { Step } from './calls.js';
import type { RunFacts } from './context.js';
import { SDK_NAME, toFailure } from './failures.js';
import { type Marker, markerOverhead } from './marker.js';
import type { Failure, Payload } from './messages.js';
import { DELAY_MAX, retryDelay } from './options.js';
import { pack } from './payloads.js';
import type { StepInfo } from './workflow.js';

export interface Outcome {
  result?: Payload[];
  failure?: Failure;
}

/** Runs the body of a step or an activity. A result that cannot be stored is not retried, because the work is done. */
export async function outcomeOf(body: () => unknown, label: string, bytesMax: number): Promise<Outcome> {
  let value: unknown;
  try {
    value = await body();
  } catch (error) {
    return { failure: toFailure(error) };
  }
  try {
    return { result: pack([value], `the result of ${label}`, bytesMax) };
  } catch (error) {
    return { failure: { message: (error as Error).message, source: SDK_NAME, applicationFailureInfo: { type: 'PayloadError', nonRetryable: true } } };
  }
}

export class Attempt {
  readonly startedAt = Date.now();
  readonly ended: Promise<void>;
  endedAt?: number;
  /** How many workflow tasks wait for it. */
  holders = 0;
  expiry?: NodeJS.Timeout;
  #outcome: Outcome = {};
  #controller?: AbortController;

  constructor(readonly key: string, step: Step, facts: RunFacts) {
    const run = (): unknown => step.body.call(undefined, this.#info(step, facts));
    const outcome = outcomeOf(run, step.label, facts.bytesMax - markerOverhead(step.name));
    this.ended = (step.timeout && step.timeout <= DELAY_MAX ? this.#within(step.timeout, outcome) : outcome).then((first) => {
      this.#outcome = first;
      this.endedAt = Date.now();
    });
  }

  abort(reason: Error): void {
    if (this.endedAt === undefined) (this.#controller ??= new AbortController()).abort(reason);
  }

  /** The marker of its present state. */
  marker({ number, name, attempt, retry, isCancelled }: Step): Marker {
    const attempts = retry.attempts === Infinity ? undefined : retry.attempts;
    const { result, failure } = this.#outcome;
    const stateOfFailure = isCancelled ? 'cancelled' : 'failed';
    const state = result ? 'completed' : failure ? stateOfFailure : 'running';
    const retryIn = state === 'failed' && !failure?.applicationFailureInfo?.nonRetryable ? retryDelay(retry, attempt) : undefined;
    return { number, name, attempt, attempts, state, startedAt: this.startedAt, endedAt: this.endedAt, retryIn, result, failure };
  }

  /** Most steps use neither the signal nor the key, and both take longer to make than the rest of an attempt. */
  #info(step: Step, { runId }: RunFacts): StepInfo {
    const controller = (): AbortController => (this.#controller ??= new AbortController());
    return {
      attempt: step.attempt,
      get signal() {
        return controller().signal;
      },
      get idempotencyKey() {
        return createHash('sha256').update(`${runId} ${step.name}`).digest('hex').slice(0, 32);
      },
    };
  }

  #within(timeout: number, outcome: Promise<Outcome>): Promise<Outcome> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        const error = Object.assign(new Error(`the attempt has timed out after ${timeout} ms`), { name: 'TimeoutError' });
        resolve({ failure: { ...toFailure(error), stackTrace: undefined } });
        this.abort(error);
      }, timeout).unref();
      void outcome.then(resolve).then(() => clearTimeout(timer));
    });
  }
}

export class Attempts {
  readonly #byKey = new Map<string, Attempt>();

  /** The step's current attempt, which begins now unless it has begun. That of a cancelled step does not begin. */
  hold(step: Step, facts: RunFacts): Attempt | undefined {
    const key = `${facts.runId} ${step.number} ${step.attempt} ${step.name}`;
    const attempt = this.#byKey.get(key) ?? (step.isCancelled ? undefined : new Attempt(key, step, facts));
    if (!attempt) return undefined;
    this.#byKey.set(key, attempt);
    clearTimeout(attempt.expiry);
    attempt.holders++;
    return attempt;
  }

  /** Keeps the attempt for so many milliseconds, in which another task may adopt it. */
  release(attempt: Attempt, keepFor: number): void {
    if (--attempt.holders > 0) return;
    if (keepFor > 0) attempt.expiry = setTimeout(() => this.#forget(attempt), keepFor).unref();
    else this.#forget(attempt);
  }

  forgetAll(): void {
    for (const attempt of this.#byKey.values()) this.#forget(attempt);
  }

  #forget(attempt: Attempt): void {
    this.#byKey.delete(attempt.key);
    if (attempt.endedAt === undefined) attempt.abort(new Error('the run no longer waits for this attempt'));
  }
}
