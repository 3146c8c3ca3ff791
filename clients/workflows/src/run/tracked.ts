// The promises of edition 2, which know how the code waits for them.
//
// `await`, `Promise.all`, `Promise.race` and the like all read a promise's `constructor`. If that
// is `Promise`, `await` waits without a call of `then`, while the others call it at once.
// `Promise.all` passes the same `reject` for all members, but a `resolve` for each.

type Callback = (value: never) => unknown;

/** One `Promise.all`, `Promise.race` or the like, as far as the promises of `ctx` in it show. */
interface Combination {
  readonly resolvers: Set<Callback>;
  hasFailed: boolean;
}

/** Each is found by the `reject` function that it passes to `then`. */
const combinations = new WeakMap<Callback, Combination>();

/** What the code has done with a call's promise, and with those that `then` has made of it. */
export class Usage {
  isAwaited = false;
  hasCallbacks = false;
  hasCatch = false;
  /** It is awaited outside of a combination. */
  isAwaitedAlone = false;
  readonly combinations: Combination[] = [];

  /** Only a second `resolve` function proves that a combination is a `Promise.all`. */
  get mayBeRaced(): boolean {
    return this.combinations.some(({ resolvers }) => resolvers.size < 2);
  }

  /** Whether code would get its value. A `Promise.all` that has failed takes none. */
  get hasReceiver(): boolean {
    return (
      this.isAwaitedAlone || this.hasCallbacks || this.combinations.some((it) => !it.hasFailed)
    );
  }
}

/** `then` or `finally` is about to read `constructor`, to make the next promise of a chain. */
let isChaining = false;

export class Tracked extends Promise<unknown> {
  usage = new Usage();
  /**
   * A read of `constructor` counts as an `await`, unless `then` follows in the same microtask.
   * Until then, this keeps the earlier value of `isAwaitedAlone`, so that `then` can restore it.
   */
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
    const combination = onValue && onError ? this.#onAwait(onValue, onError) : undefined;
    usage.hasCallbacks ||= Boolean(onValue && !onError);
    usage.hasCatch ||= Boolean(onError);
    const noteFailure = (error: unknown): B | PromiseLike<B> => {
      if (combination) combination.hasFailed = true;
      if (!onError) throw error;
      return onError(error);
    };
    isChaining = true;
    const next = super.then(onValue, noteFailure) as Promise<unknown> as Tracked;
    isChaining = false;
    next.usage = usage;
    return next as Promise<unknown> as Promise<A | B>;
  }

  override finally(onEnd?: (() => void) | null): Promise<unknown> {
    isChaining = true;
    return super.finally(onEnd);
  }

  markAsHandled(): void {
    isChaining = true;
    void super.then(undefined, () => {});
    isChaining = false;
  }

  #onRead(): void {
    this.#beforeRead = this.usage.isAwaitedAlone;
    this.usage.isAwaited = this.usage.isAwaitedAlone = true;
    void Promise.resolve().then(() => (this.#beforeRead = undefined));
  }

  #onAwait(resolve: Callback, reject: Callback): Combination | undefined {
    const { usage } = this;
    usage.isAwaited = true;
    usage.isAwaitedAlone = this.#beforeRead ?? true;
    if (this.#beforeRead === undefined) return undefined;
    this.#beforeRead = undefined;
    const combination = combinations.get(reject) ?? { resolvers: new Set(), hasFailed: false };
    combinations.set(reject, combination);
    combination.resolvers.add(resolve);
    usage.combinations.push(combination);
    return combination;
  }
}

export function usageOf({ promise }: { promise: Promise<unknown> }): Usage {
  return (promise as Tracked).usage;
}
