// The durable timers of a run.

import type { Commands } from './commands.js';
import { CommandType } from './messages.js';

export class Timers {
  readonly #open = new Map<string, { fire: () => void; dueAt: number }>();

  constructor(private readonly commands: Commands) {}

  /** When the next one fires, by the server's clock. */
  get nextDue(): number {
    return [...this.#open.values()].reduce((next, { dueAt }) => Math.min(next, dueAt), Infinity);
  }

  /** Returns a function that cancels the timer. */
  start(timerId: string, startToFireTimeout: number, fire: () => void): () => void {
    this.#open.set(timerId, { fire, dueAt: Infinity });
    this.commands.add(`timer ${timerId}`, { commandType: CommandType.startTimer, startTimer: { timerId, startToFireTimeout } });
    return () => {
      if (!this.#open.delete(timerId) || this.commands.withdraw(`timer ${timerId}`)) return;
      this.commands.add(`cancel timer ${timerId}`, { commandType: CommandType.cancelTimer, cancelTimer: { timerId } });
    };
  }

  /** Returns false if the code has not started this timer. */
  started(timerId: string, dueAt: number): boolean {
    const timer = this.#open.get(timerId);
    if (timer) timer.dueAt = dueAt;
    return this.commands.confirm(`timer ${timerId}`);
  }

  ended(timerId: string, how: 'fired' | 'cancelled'): void {
    // The server would refuse to cancel it now.
    this.commands.confirm(`cancel timer ${timerId}`);
    const timer = this.#open.get(timerId);
    this.#open.delete(timerId);
    if (how === 'fired') timer?.fire();
  }
}
