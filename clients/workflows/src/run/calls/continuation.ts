// `ctx.continueAsNew`. The call stays open until the run closes, so no `catch` or `finally` runs.
// Only a cancellation settles it.

import type { Payload } from '../../wire/messages.js';
import { Call, type Caller } from './call.js';

export class Continuation extends Call {
  readonly isWork = false;

  constructor(
    run: Caller,
    readonly input: Payload[],
    /** How many handlers were running, whose later changes the input lacks. */
    readonly runningHandlers: number,
  ) {
    super(run, 'a continue-as-new');
  }

  begin(): void {}
}

/** The next run would not know of a cancellation, so nothing protects a continue-as-new. */
export function isShielded(call: Call): boolean {
  return call.scope?.shield !== undefined && !(call instanceof Continuation);
}
