// In edition 1, no error that a run's code leaves uncaught reaches the application's listeners.

import { currentScope } from '../run/scope.js';
import { claimRejection, noteHandled, report } from '../worker/rejections.js';
import { type Claimant, intercept } from './uncaught.js';

/** Marks the wrapper, so that other copies of this package add none. */
const WRAPPED = Symbol.for('steadfast-workflows.microtasks');

const claimant: Claimant = {
  rejection: claimRejection,
  handled: noteHandled,
  exception(error, origin) {
    const scope = currentScope();
    if (!scope) return false;
    // With --unhandled-rejections=strict, the same error comes next as a rejection.
    if (origin !== 'unhandledRejection') report(scope, 'a callback has thrown', error);
    return true;
  },
};

let isIntercepting = false;

/** It stays in force after a worker's stop, because the code of aborted steps may still run. */
export function guardProcess(): void {
  if (!isIntercepting) intercept(claimant);
  isIntercepting = true;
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
