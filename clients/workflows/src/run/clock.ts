// The time of `ctx.now()`. It comes from the history, so a replay reads the same times.

import type { HistoryEvent } from '../wire/messages.js';
import { isCommit } from './flags.js';

export class Clock {
  /** Milliseconds since 1970, by the server's clock. It never goes back. */
  now = 0;

  advanceTo(time = 0): void {
    this.now = Math.max(this.now, Math.floor(time));
  }
}

/**
 * For each event, when the task began in which a worker gave it to the code. That can be long after
 * the event, if no worker was there.
 */
export function deliveryTimes(events: readonly HistoryEvent[]): number[] {
  const times = new Array<number>(events.length);
  let time = events.at(-1)?.eventTime ?? 0;
  for (let index = events.length - 1; index >= 0; index--) {
    const [event, next] = [events[index], events[index + 1]];
    if (event?.workflowTaskStarted && next && isCommit(next)) time = event.eventTime ?? time;
    times[index] = time;
  }
  return times;
}
