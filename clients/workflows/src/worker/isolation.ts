// Code that may have ended other workers runs under this lock, one piece at a time, so that the
// next crash has only one suspect.

/** The suspects that wait share this time. Each gets a slice of it, within these bounds. */
const ROUND = 20_000;
const TIME_SLICE = { min: 50, max: 5000 };

export interface Ticket {
  /** For how many suspects its owner needs the lock. */
  suspects: number;
  readonly onGranted: () => void;
}

export class IsolationLock {
  /** The first one is granted. */
  readonly #queue: Ticket[] = [];

  /** How long the present holder may keep the lock. */
  get timeSlice(): number {
    const waiting = this.#queue.reduce((sum, { suspects }) => sum + suspects, -1);
    if (waiting <= 0) return Infinity;
    return Math.min(Math.max(ROUND / waiting, TIME_SLICE.min), TIME_SLICE.max);
  }

  isGranted(ticket: Ticket): boolean {
    return this.#queue[0] === ticket;
  }

  request(ticket: Ticket): void {
    this.#queue.push(ticket);
  }

  /** Waits for the lock ahead of the others, for a caller that cannot renew a lease meanwhile. */
  acquireNext(): Promise<Ticket> {
    return new Promise((resolve) => {
      const ticket: Ticket = { suspects: 1, onGranted: () => resolve(ticket) };
      this.#queue.splice(1, 0, ticket);
      if (this.isGranted(ticket)) resolve(ticket);
    });
  }

  release(ticket: Ticket): void {
    const index = this.#queue.indexOf(ticket);
    if (index >= 0) this.#queue.splice(index, 1);
    if (index === 0) this.#queue[0]?.onGranted();
  }
}
