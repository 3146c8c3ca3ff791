// The promises of edition 2, which know how the code waits for them.
//
// `await`, `Promise.all`, `Promise.race` and the like all read a promise's `constructor`. If that is
// `Promise`, `await` waits without a call of `then`, while the others call it at once. `Promise.all`
// passes the same `reject` for all members, but a `resolve` for each.

type Callback = (value: never) => unknown;

/** The calls of `ctx` in one `Promise.all`, `Promise.race` or the like. */
interface Combination {
  readonly resolvers: Set<Callback>;
  readonly members: Usage[];
}

/** By their `reject`. */
const combinations = new WeakMap<Callback, Combination>();

/** What the code has done with a call's promise, and with those that `then` has made of it. */
export class Usage {
  isAwaited = false;
  hasCallbacks = false;
  isRejected = false;
  /** It is awaited outside of a combination. */
  isAwaitedAlone = false;
  readonly combinations: Combination[] = [];

  /** Nothing shows whether a combination with only one call is a race. */
  get mayBeRaced(): boolean {
    return this.combinations.some(({ resolvers }) => resolvers.size < 2);
  }

  /** Whether code would get its value. A `Promise.all` that has failed takes none. */
  get hasReceiver(): boolean {
    const isOpen = ({ members }: Combination): boolean => !members.some((it) => it.isRejected);
    return this.isAwaitedAlone || this.hasCallbacks || this.combinations.some(isOpen);
  }
}

/** `then` or `finally` is about to read `constructor`, to make the next promise of a chain. */
let isChaining = false;

export class Tracked extends Promise<unknown> {
  usage = new Usage();
  /** Set from a read of `constructor` until the next microtask: `isAwaitedAlone` before that read. */
  #beforeRead?: boolean;

  static {
    Object.defineProperty(this.prototype, 'constructor', {
      get(this: Tracked) {
        if (isChaining || !(#beforeRead in this)) return Tracked;
        this.#onRead();
        return Promise;
      },
    });
  }

  override then<A, B>(
    onValue?: ((value: unknown) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const { usage } = this;
    if (onValue && onError) this.#onAwait(onValue, onError);
    else usage.hasCallbacks ||= Boolean(onValue);
    isChaining = true;
    const next = super.then(onValue, onError) as Promise<unknown> as Tracked;
    isChaining = false;
    next.usage = usage;
    return next as Promise<unknown> as Promise<A | B>;
  }

  override finally(onEnd?: (() => void) | null): Promise<unknown> {
    isChaining = true;
    return super.finally(onEnd);
  }

  markAsHandled(): void {
    this.usage.isRejected = true;
    void this.then(undefined, () => {});
  }

  #onRead(): void {
    this.#beforeRead = this.usage.isAwaitedAlone;
    this.usage.isAwaited = this.usage.isAwaitedAlone = true;
    void Promise.resolve().then(() => (this.#beforeRead = undefined));
  }

  #onAwait(resolve: Callback, reject: Callback): void {
    const { usage } = this;
    usage.isAwaited = true;
    usage.isAwaitedAlone = this.#beforeRead ?? true;
    if (this.#beforeRead === undefined) return;
    this.#beforeRead = undefined;
    const combination = combinations.get(reject) ?? { resolvers: new Set(), members: [] };
    combinations.set(reject, combination);
    combination.resolvers.add(resolve);
    combination.members.push(usage);
    usage.combinations.push(combination);
  }
}

export function usageOf({ promise }: { promise: Promise<unknown> }): Usage {
  return (promise as Tracked).usage;
}
