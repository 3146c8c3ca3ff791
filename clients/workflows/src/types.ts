// The public types of durations, stored values, retries and attempts.

/** Milliseconds, or text such as "30s", "1h 30m" or "2 days". */
export type Duration = number | string;

/** The version of the rules that a run follows. */
export type Edition = 1 | 2;

type Primitive = string | number | boolean | bigint | symbol | null | undefined | void;
type Json =
  string | number | boolean | null | undefined | readonly Json[] | { [key: string]: Json };

/** A value after its way through the history. In edition 1, a Date becomes a string. */
export type Stored<T, E extends Edition = 1> = unknown extends T
  ? T
  : T extends Primitive | Json | ArrayBuffer | ArrayBufferView
    ? T
    : [T, E] extends [Date, 2]
      ? Date
      : T extends { toJSON(): infer Converted }
        ? Converted
        : StoredObject<T, E>;

/**
 * The compiler expands a written array type only when it needs it, so a type may contain itself.
 */
type StoredObject<T, E extends Edition> =
  T extends ReadonlyMap<infer Key, infer Value>
    ? Map<Stored<Key, E>, Stored<Value, E>>
    : T extends ReadonlySet<infer Value>
      ? Set<Stored<Value, E>>
      : T extends readonly (infer Item)[]
        ? Item[] extends T
          ? Stored<Item, E>[]
          : { [Index in keyof T]: Stored<T[Index], E> }
        : { [Key in keyof T]: Stored<T[Key], E> };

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
