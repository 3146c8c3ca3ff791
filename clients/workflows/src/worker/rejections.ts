// An error that a run's code leaves uncaught concerns only that run, and must not end the process.

import { AsyncResource } from 'node:async_hooks';
import { type RunFacts, type Scope, type ScopedRun, currentScope } from '../run/scope.js';
import type { Connection } from '../transport/connection.js';
import { toFailure } from '../wire/failures.js';
import { type Claimant, intercept } from './uncaught.js';

/** `onError` belongs to the application, and so do the errors that it leaves uncaught. */
const outside = new AsyncResource('Report');
const claimed = new WeakMap<Promise<unknown>, ScopedRun>();
/** Marks the wrapper, so that other copies of this package add none. */
const WRAPPED = Symbol.for('steadfast-workflows.microtasks');

const claimant: Claimant = {
  rejection(reason, promise) {
    const scope = currentScope();
    if (!scope) return false;
    claimed.set(promise, scope.run);
    // A branch may fail before the function awaits it.
    if (scope.kind === 'workflow') {
      outside.runInAsyncScope(() => scope.run.unhandled(promise, reason));
    } else report(scope, 'a promise that nothing awaits was rejected', reason);
    return true;
  },

  handled(promise) {
    claimed.get(promise)?.handled(promise);
    return claimed.delete(promise);
  },

  exception(error, origin) {
    const scope = currentScope();
    if (!scope) return false;
    // With --unhandled-rejections=strict, the same error comes next as a rejection.
    if (origin !== 'unhandledRejection') report(scope, 'a callback has thrown', error);
    return true;
  },
};

/** It stays in force after a worker's stop, because the code of aborted steps may still run. */
export function guardProcess(): void {
  intercept(claimant);
  guardMicrotasks();
}

/** Node.js leaves the async context of a microtask before it reports the microtask's exception. */
function guardMicrotasks(): void {
  const original = globalThis.queueMicrotask;
  if (WRAPPED in original) return;
  function queueMicrotask(callback: () => void): void {
    const scope = currentScope();
    if (!scope || typeof callback !== 'function') return original(callback);
    original(() => {
      try {
        callback();
      } catch (error) {
        report(scope, 'a callback has thrown', error);
      }
    });
  }
  // Fake timers recognise their own function by its properties.
  globalThis.queueMicrotask = Object.assign(queueMicrotask, original, { [WRAPPED]: true });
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
    raceDecided() {},
  };
  return { run, kind: 'step' };
}

function report({ run }: Scope, text: string, error: unknown): void {
  outside.runInAsyncScope(() => run.report(`${text}: ${toFailure(error).message}`, error));
}
