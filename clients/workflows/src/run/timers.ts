// The durable timers of a run. Several calls may wait for the same one.

import { CommandType } from '../wire/messages.js';
import type { Commands } from './commands.js';

interface Timer {
  readonly listeners: Set<() => void>;
  dueAt: number;
}

const startKey = (timerId: string): string => `timer ${timerId}`;
const cancelKey = (timerId: string): string => `cancel timer ${timerId}`;

export class Timers {
  readonly #open = new Map<string, Timer>();
  /** The ids of the timers that further retries may share, by their durations. */
  readonly #shared = new Map<number, string>();

  constructor(private readonly commands: Commands) {}

  /** When the next one fires, by the server's clock. */
  get nextDue(): number {
    let next = Infinity;
    for (const { dueAt } of this.#open.values()) next = Math.min(next, dueAt);
    return next;
  }

  /** Starts the timer, unless it is open. Returns a function that ends this wait for it. */
  wait(timerId: string, duration: number, fire: () => void): () => void {
    const { listeners } = this.#open.get(timerId) ?? this.#start(timerId, duration);
    listeners.add(fire);
    return () => {
      if (listeners.delete(fire) && listeners.size === 0) this.#cancel(timerId);
    };
  }

  share(timerId: string, duration: number): void {
    this.#shared.set(duration, timerId);
  }

  /** A shared timer of this duration that the next commit starts. */
  shared(duration: number): string | undefined {
    const timerId = this.#shared.get(duration);
    return timerId && this.commands.isUnsent(startKey(timerId)) ? timerId : undefined;
  }

  /** Returns false if the code has not started this timer. */
  started(timerId: string, dueAt: number): boolean {
    const timer = this.#open.get(timerId);
    if (timer) timer.dueAt = dueAt;
    return this.commands.confirm(startKey(timerId));
  }

  ended(timerId: string, how: 'fired' | 'cancelled'): void {
    // The server would refuse to cancel it now.
    this.commands.confirm(cancelKey(timerId));
    const timer = this.#open.get(timerId);
    this.#open.delete(timerId);
    if (how === 'fired') timer?.listeners.forEach((fire) => fire());
  }

  #start(timerId: string, startToFireTimeout: number): Timer {
    const timer: Timer = { listeners: new Set(), dueAt: Infinity };
    this.#open.set(timerId, timer);
    this.commands.add(startKey(timerId), {
      commandType: CommandType.startTimer,
      startTimer: { timerId, startToFireTimeout },
    });
    return timer;
  }

  #cancel(timerId: string): void {
    if (!this.#open.delete(timerId) || this.commands.withdraw(startKey(timerId))) return;
    this.commands.add(cancelKey(timerId), {
      commandType: CommandType.cancelTimer,
      cancelTimer: { timerId },
    });
  }
}
