// Skips time on a test server.
//
// The server's clock runs in real time. While it is unlocked and no task is pending, it also jumps
// from timer to timer. Only the jumps count as skipped, so that the time which steps take does not
// push the last timer of a chain out of reach. A jump also proves that all runs were waiting.

import { performance } from 'node:perf_hooks';
import { setTimeout } from 'node:timers/promises';
import type { Runs } from './runs.js';
import type { TestService } from './service.js';

/** The shortest jump that is asked for. It must stand out from the time that the calls take. */
const JUMP_MIN = 20;
const CHECK_EVERY = 500;

/** The bounds of the server's time minus this process's time. It only changes by jumps. */
interface Lead {
  min: number;
  max: number;
}

export class Clock {
  #lastSkip: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly service: TestService,
    private readonly runs: Runs,
  ) {}

  /** Skips run one after another. One fails if the clock cannot jump for `timeout`. */
  skip(duration: number, timeout: number): Promise<void> {
    const skip = this.#lastSkip.then(() => this.#skip(duration, timeout));
    this.#lastSkip = skip.catch(() => {});
    return skip;
  }

  async #skip(duration: number, timeout: number): Promise<void> {
    const done = new AbortController();
    const stalled = this.#watch(timeout, done.signal);
    stalled.catch(() => {});
    try {
      await this.#jump(duration, stalled);
      // The last timer may have fired just now. Another jump shows that its work is done.
      await this.#jump(1, stalled);
    } finally {
      done.abort();
    }
  }

  async #jump(duration: number, stalled: Promise<never>): Promise<void> {
    const before = await this.#lead();
    let skipped = 0;
    while (skipped < duration) {
      await this.#unlockFor(Math.max(Math.ceil(duration - skipped), JUMP_MIN), stalled);
      skipped = (await this.#lead()).min - before.max;
    }
  }

  async #unlockFor(duration: number, stalled: Promise<never>): Promise<void> {
    const slept = this.service.call('UnlockTimeSkippingWithSleep', duration);
    try {
      await Promise.race([slept, stalled]);
    } catch (error) {
      // The server cannot cancel the sleep. Another lock holds the clock until the first is back.
      await this.service.call('LockTimeSkipping');
      slept.then(() => this.service.call('UnlockTimeSkipping')).catch(() => {});
      throw error;
    }
  }

  /** Rejects when a run is stuck, or when the clock has not jumped for `timeout`. */
  async #watch(timeout: number, signal: AbortSignal): Promise<never> {
    let lastLead = await this.#lead();
    let jumpedAt = performance.now();
    for (;;) {
      await setTimeout(Math.min(CHECK_EVERY, timeout), undefined, { signal });
      const lead = await this.#lead();
      if (lead.min > lastLead.max + 1) jumpedAt = performance.now();
      else await this.#checkRuns(performance.now() - jumpedAt >= timeout);
      lastLead = lead;
    }
  }

  async #checkRuns(hasTimedOut: boolean): Promise<void> {
    const busy = await this.runs.busy();
    const obstacles = busy.filter((run) => hasTimedOut || run.isStuck);
    if (obstacles.length === 0 && !hasTimedOut) return;
    const reasons = obstacles.map((run) => `workflow "${run.workflowId}" ${run.state}`);
    const reason = reasons.slice(0, 3).join(', and ') || 'the server has work for a worker';
    throw new Error(`time cannot be skipped while ${reason}`);
  }

  async #lead(): Promise<Lead> {
    const askedAt = performance.now();
    const time = await this.service.call('GetCurrentTime');
    return { min: time - performance.now(), max: time - askedAt };
  }
}
