// What the runs and the activities of a worker share.

import type { Machine } from '../run/machine.js';
import type { Connection } from '../transport/connection.js';
import type { TaskQueue } from '../wire/messages.js';
import type { AnyWorkflow, Logger } from '../workflow.js';
import type { Attempts } from './attempts.js';
import type { HeldQueries } from './held-queries.js';
import type { HistoryBudget } from './history-budget.js';
import type { LateFaults } from './late-faults.js';
import type { LogSender } from './logs.js';
import type { Permits } from './permits.js';
import type { LruCache } from './lru-cache.js';
import type { ServerFacts } from './server-facts.js';
import type { IsolationLock } from './isolation.js';

/** A run whose code has seen its history. */
export interface LoadedRun {
  machine: Machine;
  readonly budget: HistoryBudget;
  readonly taskTimeout: number;
}

/** How a worker has lost the last task of a run. */
export interface LostTask {
  /** The server has refused a command. */
  readonly refusal?: Error;
}

export interface Host {
  readonly connection: Connection;
  readonly server: ServerFacts;
  readonly workflows: ReadonlyMap<string, AnyWorkflow>;
  readonly taskQueue: string;
  readonly stickyQueue: TaskQueue;
  readonly maxCrashes: number;
  readonly logger: Logger;
  /** Set with the option `storeLogs`. */
  readonly logs: LogSender | undefined;
  readonly attempts: Attempts;
  readonly permits: Permits;
  readonly isolation: IsolationLock;
  readonly lateFaults: LateFaults;
  /** Long runs that wait, by their run ids. */
  readonly cache: LruCache<LoadedRun>;
  readonly lostTasks: LruCache<LostTask>;
  /** Is aborted when the worker begins to stop. */
  readonly stopping: AbortSignal;
  /** Is aborted when the grace of a stop is over. */
  readonly givenUp: AbortSignal;
  /** The driver that has a task of the run now. */
  driverOf(runId: string): { queries: HeldQueries; run: LoadedRun } | undefined;
  /** Makes a stop wait for the work, which must not reject. */
  track(work: Promise<unknown>): void;
}
