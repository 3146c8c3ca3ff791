// The attempts of steps in this process, from their start until the server has their outcomes.
//
// An attempt outlives a workflow task that is lost, as in a restart of the server. If the run's
// next task comes to the same worker, it adopts the attempt, and the step does not run again.

import type { Step } from '../run/calls/step.js';
import type { RunFacts } from '../run/scope.js';
import type { Connection } from '../transport/connection.js';
import { Attempt, type Progress } from './attempt.js';

export type { Attempt };

/** How long a restored attempt waits for the task that adopts it. */
const RESTORED_TIME = 180_000;

export class Attempts {
  readonly #byKey = new Map<string, Attempt>();

  constructor(private readonly connection: Connection) {}

  get isEmpty(): boolean {
    return this.#byKey.size === 0;
  }

  /** Whether its outcome may still be needed, although no task waits for it. */
  isOrphan(attempt: Attempt): boolean {
    return attempt.holders === 0 && this.#byKey.get(attempt.key) === attempt;
  }

  /** Whether the step's current attempt has begun in this process. */
  has(step: Step, facts: RunFacts): boolean {
    return this.#byKey.has(keyOf(step, facts));
  }

  /** The step's current attempt, which begins now unless it has begun or the step is cancelled. */
  hold(step: Step, facts: RunFacts): Attempt | undefined {
    const key = keyOf(step, facts);
    if (step.isCancelled && !this.#byKey.has(key)) return undefined;
    const attempt = this.#byKey.get(key) ?? new Attempt(key).begin(step, facts, this.connection);
    this.#byKey.set(key, attempt);
    clearTimeout(attempt.expiry);
    attempt.holders++;
    return attempt;
  }

  /** Lets a task adopt the step's current attempt, if another worker has saved its outcome. */
  restore(step: Step, facts: RunFacts, saved: ReadonlyMap<string, Progress>): void {
    const key = keyOf(step, facts);
    if (!saved.has(key) || this.#byKey.has(key)) return;
    const attempt = new Attempt(key, saved.get(key));
    attempt.expiry = setTimeout(() => this.#forget(attempt), RESTORED_TIME).unref();
    this.#byKey.set(key, attempt);
  }

  /** Keeps the attempt for this many milliseconds, in which another task may adopt it. */
  release(attempt: Attempt, keepFor: number): void {
    if (--attempt.holders > 0) return;
    if (keepFor > 0) attempt.expiry = setTimeout(() => this.#forget(attempt), keepFor).unref();
    else this.#forget(attempt);
  }

  forgetAll(): void {
    for (const attempt of this.#byKey.values()) this.#forget(attempt);
  }

  #forget(attempt: Attempt): void {
    clearTimeout(attempt.expiry);
    this.#byKey.delete(attempt.key);
    if (attempt.endedAt === undefined) {
      attempt.abort(new Error('the run no longer waits for this attempt'));
    }
  }
}

function keyOf(step: Step, facts: RunFacts): string {
  return `${facts.runId} ${step.number} ${step.attempt} ${step.name}`;
}
