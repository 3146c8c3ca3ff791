// The idempotency keys of edition 2, which tell steps with one name apart by their order.

import type { Step } from './calls/step.js';
import type { Run } from './run.js';

export class StepKeys {
  readonly #counts = new Map<string, number>();
  /** The names that were used beside earlier work. Timing decides the order of their steps. */
  readonly #concurrent = new Set<string>();

  /** `originalRunId` is that of the run before its resets. */
  constructor(
    private readonly run: Run,
    private readonly originalRunId: string,
  ) {}

  count(step: Step): void {
    const { open, countBeforeTurn } = this.run.calls;
    step.repeat = this.#counts.get(step.name) ?? 0;
    this.#counts.set(step.name, step.repeat + 1);
    for (const call of open.values()) {
      if (call.number > countBeforeTurn) return;
      if (call.isWork) return void this.#concurrent.add(step.name);
    }
  }

  of({ name, repeat, label }: Step): string {
    if (repeat > 0 && this.#concurrent.has(name)) {
      this.run.warnings.add(
        'shared-name',
        `parallel branches share the name of ${label}, so a reset could swap their idempotency ` +
          'keys; put the id of the item into the name',
      );
    }
    return `${this.originalRunId} ${repeat} ${name}`;
  }
}
