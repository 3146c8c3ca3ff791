// Waits that end at a time, or earlier.

import { DELAY_MAX } from '../options.js';

/** Lets one loop sleep until it is woken. A wake while it is busy ends its next sleep at once. */
export class Sleeper {
  #isWoken = false;
  #resolve?: () => void;
  #timer?: NodeJS.Timeout;

  readonly wake = (): void => {
    clearTimeout(this.#timer);
    this.#isWoken = !this.#resolve;
    this.#resolve?.();
    this.#resolve = undefined;
  };

  sleepUntil(time: number): Promise<void> {
    return new Promise((resolve) => {
      this.#resolve = resolve;
      const delay = Math.min(Math.max(time - Date.now(), 1), DELAY_MAX);
      if (this.#isWoken) this.wake();
      else this.#timer = setTimeout(this.wake, delay);
    });
  }
}

/** Returns at this time, or when the promise has settled. */
export function waitUntil(time: number, promise: Promise<unknown>): Promise<void> {
  const sleeper = new Sleeper();
  promise.then(sleeper.wake, sleeper.wake);
  return sleeper.sleepUntil(time);
}
