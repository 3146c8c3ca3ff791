// A step may wait for another run, which may need a permit of the same worker. Handles announce
// their waits here, so that a worker can lend out the permit of the run that waits.

/** Is called where a wait begins, in its async context. Returns what to call at its end. */
export type WaitListener = () => (() => void) | undefined;

const KEY = Symbol.for('steadfast-workflows.wait-listeners');

/** All copies of this package share them, because the handle may be of another copy. */
export const waitListeners = ((process as unknown as Record<symbol, Set<WaitListener>>)[KEY] ??=
  new Set());

/** Marks the promise as a wait for what only a worker can bring about. */
export function whileWaiting<T>(promise: Promise<T>): Promise<T> {
  for (const listener of waitListeners) {
    const end = listener();
    if (end) promise.then(end, end);
  }
  return promise;
}
