// The promises that `ctx` returns. They know whether any code waits for them.

import type { Call } from '../run/calls/call.js';

type Callback = (value: unknown) => unknown;

/** The promises that have got the same `resolve`, as in a race that is made by hand. */
const rivals = new WeakMap<Callback, Watched[]>();

/** What the code has done with a call's promise, and with those that `then` has made of it. */
export class Usage {
  isAwaited = false;
  /** The number of chains of `then` that begin at the call. An `await` or a race ends a chain. */
  chains = 0;
  /** How many of the chains end in a race that is decided. */
  decidedRaces = 0;
  /** The code's own callbacks for the value. They are only collected if this is set. */
  callbacks?: Callback[];
  /** An `await` or a function of `Promise` waits for it. Only known if callbacks are collected. */
  isAwaitedByEngine = false;
  #isNew = true;

  collectCallbacks(): void {
    this.callbacks = [];
    // The engine calls `then` from a later microtask, so an earlier call is the code's own.
    void Promise.resolve().then(() => (this.#isNew = false));
  }

  addCallback(onValue: Callback, hasOnError: boolean): void {
    if (!this.callbacks) return;
    if (!isResolver(onValue)) this.callbacks.push(onValue);
    else if (hasOnError && !this.#isNew) this.isAwaitedByEngine = true;
  }

  /** Whether nothing but decided races waits for the call. */
  get hasLost(): boolean {
    return this.decidedRaces > 0 && this.decidedRaces >= this.chains;
  }
}

export class Watched extends Promise<unknown> {
  usage = new Usage();
  #isEndOfChain = false;

  override then<A, B>(
    onValue?: ((value: unknown) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const { usage } = this;
    // `await`, Promise.race and the like pass both functions.
    if (onValue && onError) usage.isAwaited = true;
    if (typeof onValue === 'function') {
      usage.addCallback(onValue, Boolean(onError));
      this.#joinRivals(onValue);
    }
    if (!this.#isEndOfChain) usage.chains++;
    this.#isEndOfChain = false;

    const next = super.then(onValue, onError) as Promise<unknown> as Watched;
    next.usage = usage;
    next.#isEndOfChain = true;
    return next as Promise<unknown> as Promise<A | B>;
  }

  /** The engine hides this callback from `then`. */
  override finally(onEnd?: (() => void) | null): Promise<unknown> {
    if (onEnd) this.usage.callbacks?.push(onEnd);
    return super.finally(onEnd);
  }

  markAsHandled(): void {
    void super.then(undefined, () => {});
  }

  #joinRivals(onValue: Callback): void {
    // A resolver has no name. Other functions may outlive the run, and must not hold its promises.
    if (onValue.name) return;
    const members = rivals.get(onValue);
    if (!members) {
      rivals.set(onValue, [this]);
    } else if (isResolver(onValue)) {
      if (members.length === 1) members[0]?.decideOnValue(members);
      members.push(this);
      this.decideOnValue(members);
    }
  }

  private decideOnValue(members: Watched[]): void {
    const decide = (): void => {
      for (const { usage } of members.splice(0)) usage.decidedRaces++;
    };
    void super.then(decide, () => {});
  }
}

export function usageOf(call: Call): Usage {
  return (call.promise as Watched).usage;
}

/** Whether the engine has made this function to resolve another promise. */
function isResolver(callback: Callback): boolean {
  return !callback.name?.startsWith('bound ') && String(callback).includes('[native code]');
}
