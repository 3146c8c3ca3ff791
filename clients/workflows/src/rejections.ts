// A branch of a workflow may fail before the code awaits it. That must not end the process, as other unhandled rejections do.

/** `errorsOfCalls` are those that `ctx` has thrown. Code outside workflows throws the same classes. */
const own = { errorsOfCalls: new WeakSet<object>(), spareBranches: onRejection };
/** All copies of this package use those of the first one. Otherwise each would leave a rejection to the other's listener. */
export const { errorsOfCalls, spareBranches } = ((process as unknown as Record<symbol, typeof own>)[Symbol.for('steadfast-workflows.rejections')] ??= own);

/** It must be the first listener, because one of `process.once` no longer counts when it has run. */
function onRejection(error: unknown): void {
  const errors: Error[] = error instanceof AggregateError && error.errors.length > 0 ? error.errors : [error];
  if (!errors.every((it) => errorsOfCalls.has(it)) && process.listenerCount('unhandledRejection') === 1) throw error;
  // The history does not show such a misuse of `ctx`.
  if (error instanceof Error && errorsOfCalls.has(error) && error.name === 'NonRetryableError') console.error(error);
}
