// How a history says which edition its run has. A rule that changes a replay needs a flag in the
// run's commits (docs/internals/small-sdk.md#editions).

import type { Edition } from '../types.js';
import { Fault, SDK_NAME } from '../wire/failures.js';
import type { HistoryEvent } from '../wire/messages.js';

/** Each is also the flag of its edition. */
export const EDITIONS: readonly Edition[] = [1, 2];

/** It ends the identity of a commit by which a worker passes a task on without running the code. */
export const HANDS_BACK = ' (hands back)';

/** Undefined until the first commit. */
export function recordedEdition(history: readonly HistoryEvent[]): Edition | undefined {
  const first = history.find(isCommit);
  return first && (flagsOf(first).includes(2) ? 2 : 1);
}

export function checkFlags(event: HistoryEvent): void {
  const isOurs = event.workflowTaskCompleted?.sdkMetadata?.sdkName === SDK_NAME;
  const unknown = flagsOf(event).find((flag) => !EDITIONS.includes(flag as Edition));
  if (isOurs && unknown !== undefined) {
    throw new Fault('UnknownMarker', `the history has the flag ${unknown}; upgrade ${SDK_NAME}`);
  }
}

/** Whether a worker has run the code up to this event. */
export function isCommit({ workflowTaskCompleted: completed }: HistoryEvent): boolean {
  return completed !== undefined && !completed.identity?.endsWith(HANDS_BACK);
}

export function flagsOf(event: HistoryEvent): readonly number[] {
  return event.workflowTaskCompleted?.sdkMetadata?.langUsedFlags ?? [];
}
