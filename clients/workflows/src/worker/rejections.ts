// An error that a run's code leaves uncaught concerns only that run, and must not end the process.

import { AsyncResource } from 'node:async_hooks';
import { runInThisContext } from 'node:vm';
import { type RunFacts, type Scope, type ScopedRun, currentScope } from '../run/scope.js';
import type { Connection } from '../transport/connection.js';
import { toFailure } from '../wire/failures.js';

/** `onError` belongs to the application, and so do the errors that it leaves uncaught. */
const outside = new AsyncResource('Report');
const claimed = new WeakMap<Promise<unknown>, ScopedRun>();
/** Marks the process, so that other copies of this package add no listener. */
const LISTENS = Symbol.for('steadfast-workflows.rejections');

/** Is called in the async context of the rejection. Returns whether that belongs to a run. */
export function claimRejection(reason: unknown, promise: Promise<unknown>): boolean {
  const scope = currentScope();
  if (!scope) return false;
  claimed.set(promise, scope.run);
  // A branch may fail before the function awaits it.
  if (scope.kind === 'workflow') {
    outside.runInAsyncScope(() => scope.run.unhandled(promise, reason));
  } else report(scope, 'a promise that nothing awaits was rejected', reason);
  return true;
}

/** A rejection gets a handler after all. Returns whether it was claimed. */
export function noteHandled(promise: Promise<unknown>): boolean {
  claimed.get(promise)?.handled(promise);
  return claimed.delete(promise);
}

/** A listener turns the runtime's default off, so this one throws what belongs to no run. */
export function listenForRejections(): void {
  // Jest gives each test file a copy of `process`, which gets no events.
  const real: NodeJS.Process & { [LISTENS]?: true } = runInThisContext('process');
  if (real[LISTENS]) return;
  real[LISTENS] = true;
  const flags = [...real.execArgv, real.env.NODE_OPTIONS].join(' ');
  const isFatal = !/--unhandled-rejections[= ](warn|none)/.test(flags);
  real.on('rejectionHandled', noteHandled);
  real.on('unhandledRejection', (reason, promise) => {
    const isAlone = real.listenerCount('unhandledRejection') === 1;
    if (!claimRejection(reason, promise) && isAlone && isFatal) throw reason;
  });
}

/** A scope for code that runs without its workflow's function, such as an activity. */
export function reportingScope(connection: Connection, facts: RunFacts, label: string): Scope {
  const run: ScopedRun = {
    facts,
    report(text, cause) {
      connection.report(
        new Error(`${label} of workflow "${facts.workflowId}": ${text}`, { cause }),
      );
    },
    unhandled() {},
    handled() {},
  };
  return { run, kind: 'step' };
}

export function report({ run }: Scope, text: string, error: unknown): void {
  outside.runInAsyncScope(() => run.report(`${text}: ${toFailure(error).message}`, error));
}
