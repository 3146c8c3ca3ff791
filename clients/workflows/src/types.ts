// The public types of durations, stored values, retries and attempts.

/** Milliseconds, or text such as "30s", "1h 30m" or "2 days". */
export type Duration = number | string;

/** A value after its way through the history, on which a Date becomes a string. */
export type Stored<T> = unknown extends T
  ? T
  : T extends Uint8Array
    ? Uint8Array
    : T extends { toJSON(): infer Json }
      ? Json
      : T extends object
        ? StoredObject<T>
        : T;

type StoredObject<T> = T extends ArrayBuffer | ArrayBufferView
  ? T
  : T extends ReadonlyMap<infer Key, infer Value>
    ? Map<Stored<Key>, Stored<Value>>
    : T extends ReadonlySet<infer Value>
      ? Set<Stored<Value>>
      : { [Key in keyof T]: Stored<T[Key]> };

export interface Retry {
  /** How often it may run in all. The default is 10, and Infinity is allowed. */
  attempts?: number | undefined;
  /** The pause after the first failure. The default is a second. */
  initialDelay?: Duration | undefined;
  /** Each pause is this many times the one before. The default is 2. */
  factor?: number | undefined;
  /** The longest pause, unless an error's `retryAfter` asks for more. The default is 5 minutes. */
  maxDelay?: Duration | undefined;
  /** Whether to retry after this error, which still has its class. Only a step can have this. */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- as in a promise's `catch`
  if?(error: any): unknown;
}

export interface StreamWriter<Value = unknown> {
  /** Returns at once. The attempt ends when its values are on disk, and fails if one is refused. */
  write(value: Value): void;
}

export interface StepInfo {
  /** It counts from 1. An attempt that a crash has ended runs again with the same number. */
  readonly attempt: number;
  /** Aborted after a timeout or a cancellation, and when nobody will take the result. */
  readonly signal: AbortSignal;
  /** The same in all attempts of this step, and different for every other step and run. */
  readonly idempotencyKey: string;
  /** A stream of the run. What an attempt writes there replaces what earlier ones have written. */
  readonly stream: <Value = unknown>(name: string) => StreamWriter<Value>;
}

/** An error after its way through the history. It has its fields that are data, but no class. */
export interface StoredError extends Error {
  code?: unknown;
  status?: unknown;
  /* eslint-disable @typescript-eslint/no-explicit-any -- a plain Error fits no other type */
  cause?: any;
  [field: string]: any;
  /* eslint-enable @typescript-eslint/no-explicit-any */
}
