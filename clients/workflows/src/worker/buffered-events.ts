// The server holds events back while a worker has the run's task. This asks whether there are any,
// which is much cheaper than the commit that fetches them.

import type { Host } from './host.js';
import type { Lease } from './lease.js';

/**
 * A task is watched from this age on, so that short steps cost no further call. Each commit that a
 * watch causes adds three events, so the age grows with the history.
 */
const WATCH_AFTER = { min: 50, perEvent: 0.1 };
const POLL_TIMEOUT = 20_000;

export class BufferedEvents {
  /** The started event of the task that is watched. */
  #watched?: number;

  constructor(
    private readonly host: Host,
    private readonly lease: Lease,
    private readonly onEvents: () => void,
  ) {}

  /** True also if the server does not say. */
  async mayExist(): Promise<boolean> {
    return !this.host.server.showsBufferedEvents || this.#poll(false).catch(() => true);
  }

  /** When `watch` is to be called for the present task. */
  get watchAt(): number {
    const { task, heldSince } = this.lease;
    const { startedEventId = 0 } = task;
    if (!this.host.server.showsBufferedEvents || this.#watched === startedEventId) return Infinity;
    return heldSince + Math.max(WATCH_AFTER.min, startedEventId * WATCH_AFTER.perEvent);
  }

  /**
   * Calls `onEvents` if an event arrives during the present task. The server ends the poll with the
   * task.
   */
  async watch(): Promise<void> {
    const { task } = this.lease;
    this.#watched = task.startedEventId;
    const askedAt = Date.now();
    const hasEvents = await this.#poll(true).catch(() => false);
    if (this.lease.task !== task) return;
    if (hasEvents) this.onEvents();
    // The next renewal comes before the end of a poll, unless the task is a long one.
    else if (Date.now() - askedAt > POLL_TIMEOUT / 2) await this.watch();
  }

  async #poll(waits: boolean): Promise<boolean> {
    const { execution, task } = this.lease;
    const request = { ...execution, startedEventId: task.startedEventId, waits };
    const options = { retryFor: 0, timeout: waits ? POLL_TIMEOUT : undefined, awaitsResult: waits };
    const answer = await this.host.connection.call('PollBufferedEvents', request, options);
    return answer.hasEvents === true;
  }
}
