// The signals of edition 2. Each goes to the oldest wait that the code awaits, or else to its
// handler.

import type { SignalWait } from './calls/waits.js';
import type { Run } from './run.js';
import { type Queue, Signals } from './signals.js';
import { usageOf } from './tracked.js';

export class AwaitedSignals extends Signals<Run> {
  /** The loser of a `Promise.race` between async functions shows only as a wait that stays open. */
  override add(wait: SignalWait): void {
    const older = wait.names.map((name) => this.firstWait(this.queue(name))).find(Boolean);
    if (older && older.number <= this.run.calls.countBeforeTurn) {
      this.run.warnings.add(
        'competing-waits',
        `an earlier wait for ${older.label} is still open, and takes the next one; ` +
          'if its branch has lost a Promise.race, use ctx.race or ctx.select',
      );
    }
    super.add(wait);
  }

  /** Without another open call, the code cannot have gone on from a race. */
  endTurn(): void {
    if (this.run.calls.open.size < 2) return;
    const raced = this.waits.find((wait) => usageOf(wait).mayBeRaced);
    if (raced) this.run.fault ??= racedSignal(raced);
  }

  protected firstWait({ waits }: Queue): SignalWait | undefined {
    for (const wait of waits) {
      if (wait.isCancelled || !usageOf(wait).hasReceiver) continue;
      if (!this.run.hasEnded || this.run.rules.mustFinish(wait)) return wait;
    }
    return undefined;
  }
}

function racedSignal({ label }: SignalWait): TypeError {
  return new TypeError(
    `the wait for ${label} could lose a race, and then take a signal that the code never gets; ` +
      'in place of Promise.race, use its timeout, ctx.select or ctx.race; ' +
      'in Promise.all or Promise.allSettled, wrap it in an async function',
  );
}
