// Which rules a run follows. A rule that changes a replay needs a flag in the run's commits, and a
// run without that flag keeps the legacy rules (docs/internals/small-sdk.md).

import { Fault, SDK_NAME } from '../wire/failures.js';
import type { HistoryEvent } from '../wire/messages.js';

/** A cancellation stops all branches, a race's loser takes no signal, and retries share timers. */
export const RULES_FLAG = 1;

/** It ends the identity of a commit by which a worker passes a task on without running the code. */
export const HANDS_BACK = ' (hands back)';

/**
 * A worker of an earlier version may also take over a run with the flag. Once it has written a
 * command, the history fits its rules, and so the run keeps them.
 */
export function hasLegacyRules(history: readonly HistoryEvent[]): boolean {
  let hasFlag = false;
  for (const [index, event] of history.entries()) {
    if (!isCommit(event)) continue;
    if (flagsOf(event).includes(RULES_FLAG)) hasFlag = true;
    else if (!hasFlag || isLegacyCommand(history[index + 1])) return true;
  }
  return false;
}

export function checkFlags(event: HistoryEvent): void {
  const isOurs = event.workflowTaskCompleted?.sdkMetadata?.sdkName === SDK_NAME;
  const unknown = flagsOf(event).find((flag) => flag !== RULES_FLAG);
  if (isOurs && unknown !== undefined) {
    throw new Fault('UnknownMarker', `the history has the flag ${unknown}; upgrade ${SDK_NAME}`);
  }
}

/** Whether a worker has run the code up to this event. */
export function isCommit({ workflowTaskCompleted: completed }: HistoryEvent): boolean {
  return completed !== undefined && !completed.identity?.endsWith(HANDS_BACK);
}

function flagsOf(event: HistoryEvent): readonly number[] {
  return event.workflowTaskCompleted?.sdkMetadata?.langUsedFlags ?? [];
}

function isLegacyCommand(event: HistoryEvent = {}): boolean {
  return Boolean(
    event.markerRecorded ??
    event.timerStarted ??
    event.timerCanceled ??
    event.activityTaskScheduled ??
    event.activityTaskCancelRequested ??
    event.workflowExecutionCompleted ??
    event.workflowExecutionFailed ??
    event.workflowExecutionCanceled,
  );
}
