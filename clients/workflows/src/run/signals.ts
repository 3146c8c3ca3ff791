// The signals of a run, from their arrival until a wait or a handler takes them.

import type { Payload } from '../wire/messages.js';
import { sizeOf } from '../wire/payloads.js';
import type { Signal, SignalWait } from './calls/waits.js';
import { type Warnings, listed } from './warnings.js';

/** A worker sends this signal to get a task. The code never sees it. */
export const WAKE_SIGNAL = '__steadfast_wake';

export type { Signal };

interface Receiver {
  readonly hasEnded: boolean;
  readonly warnings: Warnings;
}

export type Handler = (input: Payload[]) => void;

/** The signals of one name, and their receivers. */
export interface Queue {
  readonly unread: (Signal & { readonly order: number })[];
  /** The oldest first. */
  readonly waits: Set<SignalWait>;
  handler?: Handler;
}

/** Each edition says which receiver gets a signal. */
export abstract class Signals<Run extends Receiver = Receiver> {
  /** Whether the code has had a wait or a handler. */
  areUsed = false;
  unreadBytes = 0;
  readonly #queues = new Map<string, Queue>();
  /** Those with unread signals. */
  readonly #filled = new Set<Queue>();
  readonly #waits = new Set<SignalWait>();
  #arrivals = 0;

  constructor(protected readonly run: Run) {}

  get waits(): SignalWait[] {
    return [...this.#waits];
  }

  get hasHandlers(): boolean {
    return [...this.#queues.values()].some(({ handler }) => handler);
  }

  /** The names for which there is a handler or a wait. */
  get awaited(): string[] {
    const isAwaited = (queue: Queue): unknown => queue.handler ?? this.firstWait(queue);
    return [...this.#queues].filter(([, queue]) => isAwaited(queue)).map(([name]) => name);
  }

  /** The signals that the code has not seen, the oldest first. */
  get unread(): Signal[] {
    return [...this.#filled].flatMap(({ unread }) => unread).sort((a, b) => a.order - b.order);
  }

  arrive({ name, input }: Signal): void {
    if (name === WAKE_SIGNAL) return;
    const queue = this.queue(name);
    queue.unread.push({ name, input, order: this.#arrivals++ });
    this.unreadBytes += name.length + sizeOf(input);
    this.#filled.add(queue);
  }

  add(wait: SignalWait): void {
    this.areUsed = true;
    this.#waits.add(wait);
    for (const name of wait.names) this.queue(name).waits.add(wait);
  }

  remove(wait: SignalWait): void {
    this.#waits.delete(wait);
    for (const name of wait.names) this.queue(name).waits.delete(wait);
  }

  timeOut(wait: SignalWait): void {
    wait.take();
  }

  /** Replaces the handler of this name. Returns a function that removes the new one. */
  setHandler(name: string, handler: Handler): () => void {
    const queue = this.queue(name);
    this.areUsed = true;
    queue.handler = handler;
    return () => {
      if (queue.handler === handler) queue.handler = undefined;
    };
  }

  /**
   * Delivers the oldest signal that has a receiver, if there is one. It is one at a time, so that
   * two waits of the same race never both take one.
   */
  deliverNext(): boolean {
    if (this.#filled.size === 0) return false;
    const age = ({ unread }: Queue): number => unread[0]?.order ?? 0;
    for (const queue of [...this.#filled].sort((a, b) => age(a) - age(b))) {
      const receiver =
        this.firstWait(queue) ?? (this.run.hasEnded ? undefined : this.otherReceiver(queue));
      if (!receiver) continue;
      this.deliver(queue, receiver);
      return true;
    }
    return false;
  }

  /** The wait that takes the next signal. */
  protected abstract firstWait(queue: Queue): SignalWait | undefined;

  protected otherReceiver({ handler }: Queue): SignalWait | Handler | undefined {
    return handler;
  }

  protected deliver(queue: Queue, receiver: SignalWait | Handler): void {
    const signal = queue.unread.shift();
    if (!signal) return;
    this.unreadBytes -= signal.name.length + sizeOf(signal.input);
    if (queue.unread.length === 0) this.#filled.delete(queue);
    if (typeof receiver === 'function') return receiver(signal.input);
    if (receiver.isLikeTimeout(signal)) this.#warnOfEmpty(receiver);
    receiver.take(signal);
  }

  protected queue(name: string): Queue {
    const queue = this.#queues.get(name) ?? { unread: [], waits: new Set() };
    this.#queues.set(name, queue);
    return queue;
  }

  #warnOfEmpty({ label }: SignalWait): void {
    this.run.warnings.add(
      'empty-signal',
      `${label} has come without a value, so the code cannot tell it from the timeout of ` +
        'ctx.signal; send a value, such as true',
    );
  }
}

/** Such as `"approve" (2), "stop" (1)`. */
export function countByName(signals: readonly Signal[]): string {
  const counts = new Map<string, number>();
  for (const { name } of signals) counts.set(name, (counts.get(name) ?? 0) + 1);
  return listed(Array.from(counts, ([name, count]) => `${JSON.stringify(name)} (${count})`));
}
