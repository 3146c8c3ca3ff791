// The queries for a run whose task this worker has. They are answered while the driver waits,
// because then the code has seen all events, and all that it has done is on disk.

export class HeldQueries {
  #isWaiting = false;
  readonly #pending: ((isHeld: boolean) => void)[] = [];

  /** Undefined if the driver lets go of the run first. */
  answer<T>(read: () => T): Promise<T | undefined> {
    if (this.#isWaiting) return Promise.resolve(read());
    return new Promise((resolve) =>
      this.#pending.push((isHeld) => resolve(isHeld ? read() : undefined)),
    );
  }

  beginWait(): void {
    this.#isWaiting = true;
    if (this.#pending.length > 0) for (const answer of this.#pending.splice(0)) answer(true);
  }

  endWait(): void {
    this.#isWaiting = false;
  }

  close(): void {
    for (const answer of this.#pending.splice(0)) answer(false);
  }
}
