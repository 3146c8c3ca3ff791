// Code that awaits something other than `ctx` may show that only after its task has ended, and a
// replay does not show it in time either. So the worker remembers the fault for the next tasks.

import { ClosedError } from '../errors.js';
import type { Connection } from '../transport/connection.js';
import { type Execution, isLostTask, reportFault, wakeRequest } from './lease.js';
import { LruCache } from './lru-cache.js';

const REMEMBERED_MAX = 10_000;

export class LateFaults {
  readonly #faults = new LruCache<Error>(REMEMBERED_MAX);

  /** `interrupt` wakes the run's driver. It returns false if no driver will see the fault. */
  constructor(
    private readonly connection: Connection,
    private readonly interrupt: (runId: string) => boolean,
  ) {}

  of(runId: string): Error | undefined {
    return this.#faults.get(runId);
  }

  add(execution: Execution, fault: Error): void {
    if (this.of(execution.runId)) return;
    this.#faults.set(execution.runId, fault);
    reportFault(this.connection, execution, fault);
    if (!this.interrupt(execution.runId)) void this.#causeTask(execution);
  }

  /** Only a failed task tells the server and the callers. */
  async #causeTask(workflowExecution: Execution): Promise<void> {
    const request = wakeRequest(workflowExecution);
    try {
      await this.connection.call('SignalWorkflowExecution', request, { retryFor: Infinity });
    } catch (cause) {
      if (isLostTask(cause) || cause instanceof ClosedError) return;
      const what = `the server does not know workflow "${workflowExecution.workflowId}" is stuck`;
      this.connection.report(new Error(`${what}: ${(cause as Error).message}`, { cause }));
    }
  }
}
