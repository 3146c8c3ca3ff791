// The default `onError`. It must not end the process if stderr is a full disk or a closed pipe.

import { setImmediate } from 'node:timers/promises';

export function print(error: Error): void {
  const isOfCode = error.cause instanceof TypeError || error.cause instanceof ReferenceError;
  console.error(`steadfast-workflows: ${error.message}`, ...(isOfCode ? [error.cause] : []));
  const { stderr } = process;
  if (!stderr.errored || stderr.listeners('error').includes(forget)) return;
  // The event comes within this turn of the event loop. Later ones belong to the application.
  stderr.on('error', forget);
  void setImmediate().then(() => stderr.off('error', forget));
}

/**
 * The console of Node.js ignores only the first failure of a stream, which the application may
 * need for itself. On stderr, `destroy` closes nothing, and resets that state.
 */
function forget(): void {
  process.stderr.destroy();
}
