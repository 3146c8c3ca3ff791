// `ctx.step`. The worker runs its attempts, and their markers move it on.

import { AsyncResource } from 'node:async_hooks';
import { StepError } from '../../errors.js';
import type { RetryPolicy } from '../../options.js';
import { toError } from '../../wire/failures.js';
import type { StepInfo } from '../../workflow.js';
import type { Marker } from '../marker.js';
import { type ScopedRun, inScope } from '../scope.js';
import { Call, type Caller } from './call.js';

export class Step extends Call {
  readonly isWork = true;
  /** Runs the step's code, which sees the AsyncLocalStorage of the call. */
  readonly body: (info: StepInfo) => unknown;
  attempt = 1;
  /** How many earlier steps of the run have its name. */
  repeat = 0;
  /** The attempt may begin, or has begun. Otherwise the step waits for its retry. */
  isDue = false;
  /** The streams that its attempts are known to have written. */
  streams?: Set<string>;
  /** When the attempt became due, by the clock of the run. */
  #dueAt = 0;

  constructor(
    run: Caller & ScopedRun,
    readonly name: string,
    readonly code: (info: StepInfo) => unknown,
    readonly retry: RetryPolicy,
    readonly timeout?: number,
  ) {
    super(run, `step "${name}"`);
    const resource = new AsyncResource('Step');
    this.body = (info) => {
      const place = { step: name, stepId: String(this.number), attempt: info.attempt };
      return resource.runInAsyncScope(() =>
        inScope({ run, kind: 'step', place }, () => code(info)),
      );
    };
  }

  /** What its `idempotencyKey` is made of. */
  get key(): string {
    return this.run.rules.keyOf(this);
  }

  get keepsDates(): boolean {
    return this.run.rules.keepsDates;
  }

  begin(): void {
    this.#dueAt = this.run.clock.now;
    this.isDue = true;
  }

  /** An attempt may be running, and may still succeed. So only a marker ends the step. */
  override cancel(): void {
    this.cancelTimer?.();
    this.isCancelled = true;
    this.isDue = true;
  }

  apply(marker: Marker): void {
    const {
      state,
      result,
      failure,
      retryIn,
      retryTimer,
      streams,
      startedAt = 0,
      endedAt = 0,
    } = marker;
    if (streams) this.streams = new Set([...(this.streams ?? []), ...streams]);
    if (state === 'running') return;
    this.isDue = false;
    // The worker's clock may differ from the server's, so only the duration counts.
    this.run.clock.advanceTo(this.#dueAt + endedAt - startedAt);
    if (state === 'completed') this.resolveStored(result);
    else if (state === 'cancelled') super.cancel();
    else if (retryIn !== undefined) this.#retryAfter(retryIn, retryTimer);
    else this.reject(new StepError(this.name, this.attempt, toError(failure)));
  }

  #retryAfter(pause: number, sharedTimer?: string): void {
    const ownTimer = this.timerId(`retry-${this.attempt}-${this.name}`);
    const timerId = this.run.rules.sharesRetryTimers ? (sharedTimer ?? ownTimer) : ownTimer;
    this.startTimer(timerId, pause, () => this.begin());
    if (this.run.rules.sharesRetryTimers) this.run.timers.share(timerId, pause);
    this.attempt++;
  }
}
