// Which calls the code has stopped itself: by a `ctx.race`, or by the option `signal`.

import { CancelledError } from '../errors.js';
import type { Call } from './calls/call.js';
import type { Branch } from './scope.js';
import { Stop } from './stop.js';

interface Run {
  readonly stops: Set<Stop>;
  checkAbort(): boolean;
}

/** The stops of the branches that have lost. */
export const lostBranches = new WeakMap<Branch, Stop>();

/** The branches that a call is in, from the innermost one up to `end`. */
export function branchesOf({ scope }: Call, end?: Branch): Branch[] {
  const branches = [];
  for (let it = scope?.branch; it && it !== end; it = it.outer) branches.push(it);
  return branches;
}

/** Those of them that no shield holds off. */
export const stoppersOf = (call: Call): Branch[] => branchesOf(call, call.scope?.shieldedFrom);

/** The stop that refuses a new call, because its branch has lost or its signal is aborted. */
export function stopOf(run: Run, call: Call): Stop | undefined {
  if (call.signal?.aborted) return abortStop(run);
  if (!call.scope?.branch) return undefined;
  return stoppersOf(call)
    .map((branch) => lostBranches.get(branch))
    .find(Boolean);
}

export function stopAtAbort(run: Run, call: Call, signal: AbortSignal): void {
  const onAbort = (): void => {
    if (run.checkAbort()) abortStop(run).end([call]);
  };
  signal.addEventListener('abort', onAbort);
  call.onSettled = () => signal.removeEventListener('abort', onAbort);
}

function abortStop(run: Run): Stop {
  return new Stop(run.stops, new CancelledError("the call's signal is aborted"));
}
