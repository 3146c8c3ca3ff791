// `ctx.race`.

import { CancelledError } from '../errors.js';
import type { Call } from './calls/call.js';
import { branchesOf, lostBranches, stoppersOf } from './own-stops.js';
import type { Run } from './run.js';
import { type Branch, currentScope, inScope } from './scope.js';
import { Stop } from './stop.js';
import { listed } from './warnings.js';

interface Entrant extends Branch {
  ended?: Promise<unknown>;
  hasReturned?: boolean;
}

export async function race(run: Run, functions: readonly (() => unknown)[]): Promise<unknown> {
  const entrants = functions.map((code) => enter(run, code));
  const ends = entrants.map((it) => Promise.allSettled([it.ended]).then(() => it));
  const winner = await Promise.race(ends);
  const losers = entrants.filter((it) => it !== winner);
  const stop = stopAll(run, losers);
  await whileOpen(run, losers);
  for (const loser of losers) warnOfLateResult(run, loser, stop);
  return winner.ended;
}

function enter(run: Run, code: () => unknown): Entrant {
  const outer = currentScope();
  const branch: Entrant = { outer: outer?.branch };
  branch.ended = inScope({ ...outer, run, kind: 'workflow', branch }, async () => {
    const value = await code();
    branch.hasReturned = true;
    return value;
  });
  return branch;
}

function stopAll(run: Run, losers: readonly Entrant[]): Stop {
  const stop = new Stop(run.stops, new CancelledError('the call has lost its race'));
  for (const loser of losers) {
    lostBranches.set(loser, stop);
    loser.ended?.catch((error: unknown) => run.unhandled(loser.ended as Promise<unknown>, error));
  }
  const hasLost = (call: Call): boolean => stoppersOf(call).some((it) => losers.includes(it));
  stop.end([...run.calls.open.values()].filter(hasLost));
  return stop;
}

/** Resolves between two turns, when the losers have no open call, not even in a shield. */
function whileOpen(run: Run, losers: readonly Branch[]): Promise<void> {
  const isOfLoser = (call: Call): boolean => branchesOf(call).some((it) => losers.includes(it));
  // The race resolves in a later turn, in which no call ends. Edition 1 admits clean-up only as a
  // reaction to a rejection, so that turn inherits the reaction of this one.
  const resumeTurn = run.rules.suspendTurn();
  return new Promise((resolve) => {
    run.endingRaces.add(function tryToEnd() {
      if ([...run.calls.open.values()].some(isOfLoser)) return false;
      run.endingRaces.delete(tryToEnd);
      run.isAwake = true;
      resumeTurn();
      resolve();
      return true;
    });
  });
}

/** A loser that gets a rejection knows that it has lost. One that returns does not. */
function warnOfLateResult(run: Run, loser: Entrant, stop: Stop): void {
  const isOwn = (call: Call): boolean => branchesOf(call).includes(loser);
  const labels = stop.succeeded.filter(isOwn).map((call) => call.label);
  if (labels.length === 0 || !loser.hasReturned || stop.rejected.some(isOwn)) return;
  run.warnings.add(
    'late-result',
    `${listed(labels)} has succeeded after it had lost a ctx.race, which drops its result; ` +
      'let the work obey its signal, or keep its result in a variable',
  );
}
