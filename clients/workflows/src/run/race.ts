// `ctx.race`, and the option `signal` of a call: the ways in which code stops its own calls.

import { CancelledError } from '../errors.js';
import type { Call } from './calls/call.js';
import type { Run } from './run.js';
import { type Race, currentScope, inScope } from './scope.js';
import { Stop } from './stop.js';

/** Those of the races that are decided. */
const stops = new WeakMap<Race, Stop>();

function* racesOf({ scope }: Call): Generator<Race> {
  for (let race = scope?.race; race; race = race.outer) yield race;
}

export async function race(run: Run, branches: readonly (() => unknown)[]): Promise<unknown> {
  const outer = currentScope();
  const own: Race = { outer: outer?.race };
  const scope = { ...outer, run, kind: 'workflow', race: own } as const;
  const first = Promise.race(branches.map((code) => inScope(scope, async () => await code())));
  await first.catch(() => {});
  const stop = new Stop(run.stops, new CancelledError('the call has lost its race'));
  stops.set(own, stop);
  stop.end([...run.calls.open.values()].filter((call) => [...racesOf(call)].includes(own)));
  await stop.ended();
  return first;
}

/** The stop that refuses a new call, because its race is decided or its signal is aborted. */
export function stopOf(run: Run, call: Call): Stop | undefined {
  if (call.signal?.aborted) return abortStop(run);
  if (!call.scope?.race) return undefined;
  return Array.from(racesOf(call), (race) => stops.get(race)).find(Boolean);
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
