// What a history says about the workflow tasks since its last commit.

import type { HistoryEvent } from '../wire/messages.js';

const START_TO_CLOSE = 1;

export interface Tail {
  readonly commit?: HistoryEvent;
  /** The identity in that commit, with its suffix. */
  readonly committer: string;
  readonly events: readonly HistoryEvent[];
  /** The failures and timeouts of tasks among the events. */
  readonly ends: readonly HistoryEvent[];
}

export function tailOf(history: readonly HistoryEvent[]): Tail {
  const index = history.findLastIndex((event) => event.workflowTaskCompleted);
  const commit = index < 0 ? undefined : history[index];
  const events = history.slice(index + 1);
  return {
    commit,
    committer: commit?.workflowTaskCompleted?.identity ?? '',
    events,
    ends: events.filter((event) => event.workflowTaskFailed ?? event.workflowTaskTimedOut),
  };
}

/** A worker has taken a task, and has not been heard of again. */
export function isCrash(event: HistoryEvent | undefined): boolean {
  return event?.workflowTaskTimedOut?.timeoutType === START_TO_CLOSE;
}
