// The server terminates a run whose history passes a limit. A worker stops shortly before that, so
// the run is stuck instead: it keeps its results, and has a reserve left to clean up.

import type { Machine } from '../run/machine.js';
import type { Connection } from '../transport/connection.js';
import { Fault } from '../wire/failures.js';
import type { Command, HistoryEvent } from '../wire/messages.js';
import { sizeOf } from '../wire/payloads.js';
import type { Execution } from './lease.js';
import type { ServerFacts } from './server-facts.js';

/** Shares of a limit. */
const RESERVE = 0.01;
const WARN_AT = 0.8;
/** The least reserve, and what a run needs to fail a few tasks and to close. Both count events. */
const RESERVE_MIN = 48;
const LAST_EVENTS = 8;
const EVENTS_PER_COMMIT = 3;
/** A generous size of an event without its values. */
const EVENT_BYTES = 300;

/** Events and bytes. */
interface Size {
  events: number;
  bytes: number;
}

export class HistoryBudget {
  lastEventId = 0;
  /** The size of the whole events. */
  bytes = 0;
  /** By how much the stored history, for which the limit holds, is known to be smaller. */
  #savedBytes = 0;
  #largestResult = 0;
  /** A moving average. */
  #usualResult = 0;
  #hasWarned = false;
  #scarce: keyof Size = 'events';

  constructor(
    private readonly connection: Connection,
    private readonly server: ServerFacts,
    private readonly execution: Execution,
  ) {}

  get needsWarning(): boolean {
    return !this.#hasWarned && this.#nearLimit() !== undefined;
  }

  /** Names the limit that the last check has met. */
  get fault(): Fault {
    return new Fault('HistoryLimit', `its history has no room left ${this.#advice(this.#scarce)}`);
  }

  take(events: readonly HistoryEvent[]): void {
    for (const { eventId = 0, workflowTaskStarted, markerRecorded } of events) {
      this.lastEventId = eventId;
      if (workflowTaskStarted) this.bytes = workflowTaskStarted.historySizeBytes ?? 0;
      if (!markerRecorded?.details?.result) continue;
      const size = sizeOf(markerRecorded.details.result);
      this.#largestResult = Math.max(this.#largestResult, size);
      this.#usualResult += (size - this.#usualResult) / (this.#usualResult > 0 ? 4 : 1);
    }
  }

  /**
   * How many steps may run at a time, if each gets a commit of its own. Every open call keeps room
   * for one event, which it needs even if it is cancelled.
   */
  stepsMax({ isCancelled, run }: Machine): number {
    const openCalls = run.calls.open.size;
    const { events, bytes } = this.#left(isCancelled ? 0 : 1);
    const byEvents = (events - openCalls) / EVENTS_PER_COMMIT;
    const spareBytes = bytes - openCalls * EVENT_BYTES - (isCancelled ? 0 : this.#largestResult);
    const byBytes = spareBytes / (this.#usualResult + EVENTS_PER_COMMIT * EVENT_BYTES);
    this.#scarce = byEvents <= byBytes ? 'events' : 'bytes';
    return Math.max(Math.ceil(Math.min(byEvents, byBytes)), 0);
  }

  /** Whether a commit fits. Markers may use up the reserve, because their work is done. */
  fits(commands: readonly Command[], { isCancelled }: Machine): boolean {
    const hasMarker = commands.some((command) => command.recordMarker);
    const left = this.#left(isCancelled || hasMarker ? 0 : 0.75);
    for (const command of commands) {
      const work = command.scheduleActivityTask ?? command.startChildWorkflowExecution;
      // An activity or a child also has events for its start and its end.
      left.events -= work ? 3 : 1;
      left.bytes -= EVENT_BYTES + sizeOf(work?.input ?? command.recordMarker?.details?.result);
    }
    if (left.events >= 0 && left.bytes >= 0) return true;
    this.#scarce = left.events < 0 ? 'events' : 'bytes';
    return false;
  }

  /** Asks the server for its present limits, and for the size of the history as it is stored. */
  async measure(): Promise<void> {
    const { execution } = this;
    const [{ workflowExecutionInfo }] = await Promise.all([
      this.connection.call('DescribeWorkflowExecution', { execution }, { retryFor: Infinity }),
      this.server.refresh(),
    ]);
    this.#savedBytes = this.bytes - (workflowExecutionInfo?.historySizeBytes ?? this.bytes);
  }

  async warn(): Promise<void> {
    await this.measure();
    const limit = this.#nearLimit();
    if (!limit) return;
    this.#hasWarned = true;
    const history = `the history of workflow "${this.execution.workflowId}"`;
    const message = `${history} has used ${WARN_AT * 100} % of the room ${this.#advice(limit)}`;
    this.connection.report(new Error(message));
  }

  /** The fault with this message, if the limit that it names still holds. */
  standingFault(message: string | undefined): Fault | undefined {
    this.#scarce = 'bytes';
    const { fault } = this;
    return fault.message === message ? fault : undefined;
  }

  #nearLimit(): keyof Size | undefined {
    if (this.lastEventId > this.server.historyEventsMax * WARN_AT) return 'events';
    if (this.bytes - this.#savedBytes > this.server.historyBytesMax * WARN_AT) return 'bytes';
    return undefined;
  }

  /** The room that is left besides this share of the reserve. */
  #left(share: number): Size {
    const usable = (limit: number, perEvent: number): number => {
      if (limit === Infinity) return limit;
      const reserve = Math.min(Math.max(limit * RESERVE, RESERVE_MIN * perEvent), limit / 2);
      return limit - Math.max(reserve * share, LAST_EVENTS * perEvent);
    };
    return {
      events: usable(this.server.historyEventsMax, 1) - this.lastEventId,
      bytes: usable(this.server.historyBytesMax, EVENT_BYTES) - this.bytes + this.#savedBytes,
    };
  }

  #advice(limit: keyof Size): string {
    const [max, setting] =
      limit === 'events'
        ? [this.server.historyEventsMax, 'limit.historyCount.error']
        : [this.server.historyBytesMax, 'limit.historySize.error'];
    return (
      `under the server's limit of ${max} ${limit}; go on with ctx.continueAsNew, ` +
      `split the work among children with ctx.child, or raise the setting ${setting}`
    );
  }
}
