// When a worker renews its lease on a run. The server holds events and queries back until the next
// commit. So that commit is due when one is expected, or well before the task times out.

import type { HistoryEvent } from '../wire/messages.js';
import type { LoadedRun } from './host.js';
import type { Lease } from './lease.js';

/** The time that the server may need to fire a timer. */
const TIMER_MARGIN = 10;
/** Only a commit answers a query that has come with a task. It waits this long for one. */
const QUERY_DELAY = 20;
/**
 * A task brings one query. Other callers ask again: ours within the first delay, and those of other
 * SDKs within the second. Looking for them costs events.
 */
const NEXT_QUERY = { delays: [200, 900], eventsMax: 10_000 };

export class Renewal {
  dueAt = 0;
  #tasksSinceQuery = Infinity;

  constructor(
    private readonly lease: Lease,
    private readonly run: LoadedRun,
  ) {}

  /** Takes the events of a new task. */
  plan(events: readonly HistoryEvent[]): void {
    const { machine, taskTimeout } = this.run;
    const serverTime = events.at(-1)?.eventTime ?? 0;
    // If the timer is overdue, the pauses double.
    const untilTimer = Math.abs(machine.timers.nextDue - serverTime) + TIMER_MARGIN;
    this.dueAt = Math.min(
      Date.now() + Math.min(untilTimer, this.#untilQuery()),
      this.lease.heldSince + (taskTimeout * 2) / 3,
    );
    this.#tasksSinceQuery = this.lease.task.queries ? 0 : this.#tasksSinceQuery + 1;
  }

  /** How soon a commit must answer a query, or look for the next one. */
  #untilQuery(): number {
    if (this.lease.task.queries) return QUERY_DELAY;
    if (this.run.budget.lastEventId >= NEXT_QUERY.eventsMax) return Infinity;
    return NEXT_QUERY.delays[this.#tasksSinceQuery] ?? Infinity;
  }
}
