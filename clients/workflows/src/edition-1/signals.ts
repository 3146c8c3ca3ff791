// Edition 1 lets code race its waits for signals, and so must find out which of them have lost.

import type { SignalWait } from '../run/calls/waits.js';
import type { Run } from '../run/run.js';
import { type Handler, type Queue, type Signal, Signals } from '../run/signals.js';
import { usageOf } from './watched.js';

/** How many turns, and how many races between branches, the run has had. */
interface Age {
  turns: number;
  races: number;
}

/** The wait that takes a signal in this turn, and whether that has ended a race's loser. */
interface Turn {
  readonly wait: SignalWait;
  readonly queue: Queue;
  readonly mayBeAbandoned: boolean;
  hasEndedLoser: boolean;
}

export class RacedSignals extends Signals<Run> {
  readonly #ages = new WeakMap<SignalWait, Age>();
  /** A wait that may have been abandoned has taken a signal, and the code has not reacted. */
  readonly #doubted = new Map<Queue, SignalWait>();
  /** The waits that have taken a signal before the code has used their promises. */
  readonly #early = new Map<SignalWait, Signal>();
  /** They have timed out as losers, but a signal that had come in time was still unread. */
  readonly #overdue = new WeakSet<SignalWait>();
  readonly #age: Age = { turns: 0, races: 0 };
  #turn?: Turn;

  constructor(
    run: Run,
    private readonly isLegacy: boolean,
  ) {
    super(run);
  }

  override get unread(): Signal[] {
    const unused = [...this.#early].filter(([wait]) => usageOf(wait).chains === 0);
    return [...unused.map(([, signal]) => signal), ...super.unread];
  }

  override add(wait: SignalWait): void {
    super.add(wait);
    this.#ages.set(wait, { ...this.#age });
    for (const queue of wait.names.map((name) => this.queue(name))) {
      const doubted = this.#doubted.get(queue);
      if (doubted) this.#warnOfLoss(doubted);
      this.#doubted.delete(queue);
      if (this.isLegacy && queue.waits.has(wait)) this.deliver(queue, wait);
    }
  }

  override timeOut(wait: SignalWait): void {
    if (wait.names.some((name) => this.queue(name).unread.length > 0)) this.#overdue.add(wait);
    else super.timeOut(wait);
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
    else if (turn.mayBeAbandoned) this.#doubted.set(turn.queue, turn.wait);
  }

  #warnOfLoss({ label, number }: SignalWait): void {
    this.run.warnings.add(
      'lost-signal',
      `${label} has gone to a branch that seems to have lost a race (call ${number}), ` +
        'so the workflow may have missed it; receive it with ctx.on',
    );
  }

  /** The oldest wait, unless it may have been abandoned before a later one began. */
  protected firstWait({ waits }: Queue): SignalWait | undefined {
    let first: SignalWait | undefined;
    for (const wait of waits) {
      if (this.isLegacy) return wait;
      if (wait.isCancelled || usageOf(wait).hasLost) continue;
      if (this.run.hasEnded && !this.run.rules.mustFinish(wait)) continue;
      if (!first || mayBeAbandoned(first, this.#ageOf(first), this.#ageOf(wait))) first = wait;
    }
    return first;
  }

  protected override otherReceiver(queue: Queue): SignalWait | Handler | undefined {
    return queue.handler ?? this.#loserWithEffects(queue);
  }

  protected override deliver(queue: Queue, receiver: SignalWait | Handler): void {
    const [signal] = queue.unread;
    if (!signal) return;
    if (typeof receiver !== 'function') this.#noteDelivery(signal, queue, receiver);
    super.deliver(queue, receiver);
    if (queue.unread.length > 0) return;
    for (const wait of queue.waits) {
      if (this.#overdue.has(wait) && !wait.isCancelled) this.timeOut(wait);
    }
  }

  /** A loser such as `ctx.signal('stop').then(() => (isStopped = true))` still needs its signal. */
  #loserWithEffects({ waits }: Queue): SignalWait | undefined {
    const hasCallbacks = (wait: SignalWait): unknown => usageOf(wait).callbacks?.length;
    const loser = [...waits].findLast((wait) => !wait.isCancelled && hasCallbacks(wait));
    if (!loser) return undefined;
    // A new build may change the text of a callback, so a replay goes by the history.
    const isPure = usageOf(loser).callbacks?.every(onlyMapsValue) === true;
    const isKept = this.run.notes.decide('kept-signal', loser.number, loser.names.join(), isPure);
    return isKept ? undefined : loser;
  }

  #noteDelivery(signal: Signal, queue: Queue, wait: SignalWait): void {
    if (usageOf(wait).chains === 0) this.#early.set(wait, signal);
    const isDoubtful = mayBeAbandoned(wait, this.#ageOf(wait), this.#age);
    this.#turn = { wait, queue, mayBeAbandoned: isDoubtful, hasEndedLoser: false };
  }

  #ageOf(wait: SignalWait): Age {
    return this.#ages.get(wait) ?? this.#age;
  }
}

/** Whether a wait from `then` may have lost a race by `now`, also one that is made by hand. */
function mayBeAbandoned(wait: SignalWait, then: Age, now: Age): boolean {
  const { hasLost, isAwaitedByEngine, chains } = usageOf(wait);
  const hasOnlyCallbacks = chains > 0 && !isAwaitedByEngine;
  return hasLost || then.races < now.races || (hasOnlyCallbacks && then.turns < now.turns);
}

/** Whether it is an arrow function without a call or an assignment, as `(item) => ({ item })`. */
function onlyMapsValue(callback: (value: unknown) => unknown): boolean {
  const body = /^(?:\([^()]*\)|[\w$]+)\s*=>(.*)/s.exec(String(callback))?.[1];
  return body !== undefined && !/[\w$)\].]\s*\(|[^=!<>]=(?!=)|\+\+|--|\bdelete\b/.test(body);
}
