// Brings a run's code to the state of its history: from the cache, or by a replay.

import { Machine } from '../run/machine.js';
import type { HistoryEvent, WorkflowTask } from '../wire/messages.js';
import { HistoryBudget } from './history-budget.js';
import type { Host, LoadedRun } from './host.js';
import type { Execution, Lease } from './lease.js';

const DEFAULT_TASK_TIMEOUT = 10_000;

/**
 * The cached run, if the task goes on exactly where that has stopped. The server sends the whole
 * history whenever a cache may be wrong, as after a failed task or a restore from a backup.
 */
export function cachedRun({ cache }: Host, { task, execution }: Lease): LoadedRun | undefined {
  const run = cache.get(execution.runId);
  if (!run) return undefined;
  const isValid = continues(task, run.budget.lastEventId);
  if (!isValid || !task.query) cache.take(execution.runId);
  return isValid ? run : undefined;
}

function continues(task: WorkflowTask, lastEventId: number): boolean {
  const first = task.history?.events?.[0];
  if (task.query) return !first && task.previousStartedEventId === lastEventId;
  return first?.eventId === lastEventId + 1 && first.workflowTaskCompleted !== undefined;
}

export async function replay(
  host: Host,
  execution: Execution,
  history: readonly HistoryEvent[],
): Promise<LoadedRun> {
  const machine = newMachine(host, execution);
  const budget = new HistoryBudget(host.connection, host.server, execution);
  const taskTimeout = history[0]?.workflowExecutionStarted?.workflowTaskTimeout;
  budget.take(history);
  await machine.take(history);
  return { machine, budget, taskTimeout: taskTimeout || DEFAULT_TASK_TIMEOUT };
}

/** A cached machine keeps these closures, so they must not see the history. */
export function newMachine(host: Host, execution: Execution): Machine {
  const { workflowId, runId } = execution;
  const facts = { workflowId, runId, taskQueue: host.taskQueue, bytesMax: host.server.bytesMax };
  return new Machine(facts, host.workflows, {
    logger: host.logger,
    onLog: host.logs && ((line) => host.logs?.add(facts, line)),
    onWarning: (warning) => host.connection.report(warning),
    onLateFault: (fault) => host.lateFaults.add(execution, fault),
  });
}
