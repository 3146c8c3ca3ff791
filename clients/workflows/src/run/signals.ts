// The signals of a run, from their arrival until a wait or a handler takes them.

import type { Payload } from '../wire/messages.js';
import type { Call } from './calls/call.js';
import type { Mailbox, SignalWait } from './calls/waits.js';
import type { Notes } from './notes.js';
import { type Warnings, listed } from './warnings.js';

/** A worker sends this signal to get a task. The code never sees it. */
export const WAKE_SIGNAL = '__steadfast_wake';

export interface Signal {
  readonly name: string;
  readonly input: Payload[];
}

export type Handler = (input: Payload[]) => void;

/** How many turns, and how many races between branches, the run has had. */
interface Age {
  turns: number;
  races: number;
}

/** The signals of one name, and their receivers. */
interface Queue {
  readonly unread: (Signal & { readonly order: number })[];
  readonly waits: Map<SignalWait, Age>;
  /** A wait that may have been abandoned has taken a signal, and the code has not reacted. */
  doubted?: SignalWait;
  handler?: Handler;
}

interface Receiver {
  readonly hasLegacyRules: boolean;
  readonly notes: Notes;
  readonly warnings: Warnings;
  /** Whether the function has ended, or has called `ctx.continueAsNew`. */
  readonly hasEnded: boolean;
  mustFinish(call: Call): boolean;
}

export class Signals implements Mailbox {
  readonly #queues = new Map<string, Queue>();
  /** Those with unread signals. */
  readonly #filled = new Set<Queue>();
  /** The waits that have taken a signal before the code has used their promises. */
  readonly #early = new Map<SignalWait, Signal>();
  #arrivals = 0;
  readonly #age: Age = { turns: 0, races: 0 };
  /** The wait that takes a signal in this turn, and whether that has ended a race's loser. */
  #turn?: { readonly wait: SignalWait; readonly mayBeAbandoned: boolean; hasEndedLoser: boolean };

  constructor(private readonly run: Receiver) {}

  get areUsed(): boolean {
    return this.#queues.size > 0;
  }

  get hasHandlers(): boolean {
    return [...this.#queues.values()].some(({ handler }) => handler);
  }

  /** The names for which there is a handler or a wait. */
  get awaited(): string[] {
    const isAwaited = (queue: Queue): unknown => queue.handler ?? this.#firstWait(queue);
    return [...this.#queues].filter(([, queue]) => isAwaited(queue)).map(([name]) => name);
  }

  /** The signals that the code has not seen, the oldest first. */
  get unread(): Signal[] {
    const unused = [...this.#early].filter(([wait]) => wait.promise.usage.chains === 0);
    const queued = [...this.#filled].flatMap(({ unread }) => unread);
    return [...unused.map(([, signal]) => signal), ...queued.sort((a, b) => a.order - b.order)];
  }

  hasUnread(name: string): boolean {
    return this.#queue(name).unread.length > 0;
  }

  arrive({ name, input }: Signal): void {
    if (name === WAKE_SIGNAL) return;
    const queue = this.#queue(name);
    queue.unread.push({ name, input, order: this.#arrivals++ });
    this.#filled.add(queue);
  }

  add(wait: SignalWait): void {
    const queue = this.#queue(wait.name);
    queue.waits.set(wait, { ...this.#age });
    if (queue.doubted) this.#warnOfLoss(queue.doubted);
    queue.doubted = undefined;
    if (this.run.hasLegacyRules) this.#deliver(queue, wait);
  }

  remove(wait: SignalWait): void {
    this.#queue(wait.name).waits.delete(wait);
  }

  /** Replaces the handler of this name. Returns a function that removes the new one. */
  setHandler(name: string, handler: Handler): () => void {
    const queue = this.#queue(name);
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
      const receiver = this.#receiver(queue);
      if (!receiver) continue;
      this.#deliver(queue, receiver);
      return true;
    }
    return false;
  }

  /** Any wait that is open now may be inside a branch that has lost. */
  raceDecided(branches: readonly Promise<unknown>[]): void {
    this.#age.races++;
    const decidedIn = this.#turn;
    const onEnd = (): void => {
      if (this.#turn && this.#turn !== decidedIn) this.#turn.hasEndedLoser = true;
    };
    for (const branch of branches) branch.then(onEnd, onEnd);
  }

  endTurn(hasCodeReacted: boolean): void {
    const turn = this.#turn;
    this.#turn = undefined;
    this.#age.turns++;
    if (!turn || hasCodeReacted) return;
    if (turn.hasEndedLoser) this.#warnOfLoss(turn.wait);
    else if (turn.mayBeAbandoned) this.#queue(turn.wait.name).doubted = turn.wait;
  }

  #warnOfLoss({ label, number }: SignalWait): void {
    this.run.warnings.add(
      'lost-signal',
      `${label} has gone to a branch that seems to have lost a race (call ${number}), ` +
        'so the workflow may have missed it; receive it with ctx.on',
    );
  }

  #warnOfEmpty({ label }: SignalWait): void {
    this.run.warnings.add(
      'empty-signal',
      `${label} has come without a value, so the code cannot tell it from the timeout of ` +
        'ctx.signal; send a value, such as true',
    );
  }

  #receiver(queue: Queue): SignalWait | Handler | undefined {
    const wait = this.#firstWait(queue);
    if (wait || this.run.hasEnded) return wait;
    return queue.handler ?? this.#loserWithEffects(queue);
  }

  /** The oldest wait, unless it may have been abandoned before a later one began. */
  #firstWait({ waits }: Queue): SignalWait | undefined {
    let first: { wait: SignalWait; age: Age } | undefined;
    for (const [wait, age] of waits) {
      if (this.run.hasLegacyRules) return wait;
      if (wait.isCancelled || wait.promise.usage.hasLost) continue;
      if (this.run.hasEnded && !this.run.mustFinish(wait)) continue;
      if (!first || mayBeAbandoned(first.wait, first.age, age)) first = { wait, age };
    }
    return first?.wait;
  }

  /** A loser such as `ctx.signal('stop').then(() => (isStopped = true))` still needs its signal. */
  #loserWithEffects({ waits }: Queue): SignalWait | undefined {
    const hasCallbacks = (wait: SignalWait): unknown => wait.promise.usage.callbacks?.length;
    const loser = [...waits.keys()].findLast((wait) => !wait.isCancelled && hasCallbacks(wait));
    if (!loser) return undefined;
    // A new build may change the text of a callback, so a replay goes by the history.
    const isPure = loser.promise.usage.callbacks?.every(onlyMapsValue) === true;
    const isKept = this.run.notes.decide('kept-signal', loser.number, loser.name, isPure);
    return isKept ? undefined : loser;
  }

  #deliver(queue: Queue, receiver: SignalWait | Handler): void {
    const signal = queue.unread.shift();
    if (!signal) return;
    if (typeof receiver === 'function') receiver(signal.input);
    else this.#deliverToWait(signal, receiver);
    if (queue.unread.length > 0) return;
    this.#filled.delete(queue);
    for (const wait of queue.waits.keys()) if (wait.isOverdue && !wait.isCancelled) wait.timeOut();
  }

  #deliverToWait(signal: Signal, wait: SignalWait): void {
    const age = this.#queue(wait.name).waits.get(wait) ?? this.#age;
    if (wait.promise.usage.chains === 0) this.#early.set(wait, signal);
    this.#turn = {
      wait,
      mayBeAbandoned: mayBeAbandoned(wait, age, this.#age),
      hasEndedLoser: false,
    };
    if (wait.timeout && signal.input.length === 0) this.#warnOfEmpty(wait);
    wait.take(signal.input);
  }

  #queue(name: string): Queue {
    const queue = this.#queues.get(name) ?? { unread: [], waits: new Map() };
    this.#queues.set(name, queue);
    return queue;
  }
}

/** Whether a wait from `then` may have lost a race by `now`, also one that is made by hand. */
function mayBeAbandoned(wait: SignalWait, then: Age, now: Age): boolean {
  const { hasLost, isAwaitedByEngine, chains } = wait.promise.usage;
  const hasOnlyCallbacks = chains > 0 && !isAwaitedByEngine;
  return hasLost || then.races < now.races || (hasOnlyCallbacks && then.turns < now.turns);
}

/** Whether it is an arrow function without a call or an assignment, as `(item) => ({ item })`. */
function onlyMapsValue(callback: (value: unknown) => unknown): boolean {
  const body = /^(?:\([^()]*\)|[\w$]+)\s*=>(.*)/s.exec(String(callback))?.[1];
  return body !== undefined && !/[\w$)\].]\s*\(|[^=!<>]=(?!=)|\+\+|--|\bdelete\b/.test(body);
}

/** Such as `"approve" (2), "stop" (1)`. */
export function countByName(signals: readonly Signal[]): string {
  const counts = new Map<string, number>();
  for (const { name } of signals) counts.set(name, (counts.get(name) ?? 0) + 1);
  return listed(Array.from(counts, ([name, count]) => `${JSON.stringify(name)} (${count})`));
}
