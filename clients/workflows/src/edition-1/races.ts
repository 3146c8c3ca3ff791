// Tells a run which of its calls have lost a race.
//
// A promise cannot learn that from the language. So `Promise.race` and `Promise.any` are wrapped.
// They return what the originals return, and do nothing else outside a workflow's function.

import { type ScopedRun, currentScope } from '../run/scope.js';
import type { Watched } from './watched.js';

type Race = (this: unknown, members: Iterable<unknown>) => Promise<unknown>;

/** Marks the wrappers, so that other copies of this package add none. */
const WRAPPED = Symbol.for('steadfast-workflows.races');

export function watchRaces(): void {
  if (WRAPPED in Promise) return;
  Object.defineProperty(Promise, WRAPPED, { value: true });
  Object.assign(Promise, { race: wrap(Promise.race), any: wrap(Promise.any) });
}

function wrap(original: Race): Race {
  return function race(members) {
    const scope = currentScope();
    const isWatched = scope?.kind === 'workflow' && Symbol.iterator in Object(members);
    if (!isWatched) return original.call(this, members);

    const list = [...members];
    const result = original.call(this, list);
    const onDecided = (): void => decided(scope.run, list);
    result.then(onDecided, onDecided);
    return result;
  };
}

function decided(run: ScopedRun, members: readonly unknown[]): void {
  const branches: Promise<unknown>[] = [];
  for (const member of members) {
    if (!(member instanceof Promise)) continue;
    // `instanceof` would miss the promises of another copy of this package.
    const { usage } = member as Partial<Watched>;
    if (usage) usage.decidedRaces++;
    else branches.push(member);
  }
  if (branches.length > 0) run.raceDecided?.(branches);
}
