// Recognises clean-up that no `ctx.shield` marks, as in `catch { await ctx.step('undo', …) }`.
//
// A call cleans up if the code makes it in reaction to a rejection, or to the end of other
// clean-up. But a loop or a pool that swallows the error reacts too, so a call that only repeats
// the cancelled work does not count. The history records the verdicts, and a replay goes by them.

import type { Call } from '../run/calls/call.js';
import { Continuation } from '../run/calls/continuation.js';
import type { Notes } from '../run/notes.js';
import type { Method } from '../run/rules.js';
import { type WarningKind, type Warnings, listed } from '../run/warnings.js';
import { type Reaction, Repeats, afterCleanUp, afterRefusal } from './repeats.js';
import { type Stack, captureStack } from './stacks.js';

export class CleanUp {
  readonly #repeats = new Repeats();
  readonly #stacks = new WeakMap<Call, Stack>();
  readonly #reactions = new WeakMap<Call, Reaction>();
  readonly #allowed: Set<number>;
  /** The calls up to this number have their verdicts. */
  readonly #recordedThrough: number;
  #unrecorded?: { through: number; allowed: number[] };
  /** The stack and the reaction of the call whose end has begun this turn. */
  #previous?: Stack;
  #reaction?: Reaction;
  /** The labels of the work that has counted as clean-up. */
  readonly #work: string[] = [];
  readonly #warned = new Set<WarningKind>();

  constructor(
    private readonly notes: Notes,
    private readonly warnings: Warnings,
    private readonly isStrict: boolean,
  ) {
    const recorded = notes.all('cancellation');
    this.#allowed = new Set(recorded.flatMap(({ allowed }) => allowed));
    this.#recordedThrough = recorded.at(-1)?.through ?? 0;
  }

  has(call: Call): boolean {
    return this.#allowed.has(call.number);
  }

  /** Takes a call from before the cancellation. */
  observe(call: Call, method: Method): void {
    this.#repeats.addWork(call, this.#capture(call, method));
  }

  cancelled(call: Call): void {
    this.#repeats.cancelled(call);
  }

  /** What follows a shielded call belongs to the same reaction as the call itself. */
  shielded(call: Call, method: Method): void {
    this.#capture(call, method);
    if (this.#reaction) this.#reactions.set(call, this.#reaction);
  }

  /** Returns whether a call after the cancellation cleans up. */
  admit(call: Call, method: Method): boolean {
    const reaction = call instanceof Continuation ? undefined : this.#reaction;
    const stack = this.#capture(call, method);
    const isRepeat = reaction !== undefined && this.#repeats.includes(call, stack, reaction);
    if (call.number > this.#recordedThrough) {
      this.#decide(call, reaction !== undefined && !this.isStrict && !isRepeat);
    }
    if (this.has(call)) {
      if (reaction) this.#reactions.set(call, afterCleanUp(reaction, call, stack));
      if (call.isWork) this.#work.push(call.label);
      return true;
    }
    this.#repeats.addWork(call, stack);
    if (reaction) {
      this.#reactions.set(call, afterRefusal(reaction, stack));
      this.#warnOfRefusal(call, isRepeat);
    }
    return false;
  }

  settled(call: Call): void {
    this.#reaction = this.#reactions.get(call);
    this.#previous = this.#stacks.get(call);
    if (!call.isRejected || !this.#previous) return;
    this.#repeats.hasRejections = true;
    this.#reaction ??= { rejected: this.#previous, made: new Set() };
  }

  /** Returns a function that restores this turn's reaction, for a turn in which no call ends. */
  suspendTurn(): () => void {
    const [reaction, previous] = [this.#reaction, this.#previous];
    return () => {
      this.#reaction = reaction;
      this.#previous = previous;
    };
  }

  endTurn(): void {
    this.#reaction = undefined;
    this.#previous = undefined;
  }

  /** Writes the new verdicts. The run calls this before each commit. */
  record(): void {
    if (this.#unrecorded) this.notes.write('cancellation', this.#unrecorded, 'clean-up');
    this.#unrecorded = undefined;
  }

  /** Code that returns after a cancellation may have swallowed it, and gone on with its work. */
  warnAboutCompletion(): void {
    if (this.#work.length === 0) return;
    this.warnings.add(
      'unshielded-calls',
      `the run has completed after its cancellation, and ${listed(this.#work)} counted as ` +
        "clean-up; mark clean-up with ctx.shield, and stop the rest with cancellation: 'strict'",
    );
  }

  #capture(call: Call, method: Method): Stack {
    const stack = captureStack(method, this.#previous);
    this.#stacks.set(call, stack);
    return stack;
  }

  #decide(call: Call, isAllowed: boolean): void {
    this.#unrecorded ??= { through: 0, allowed: [] };
    this.#unrecorded.through = call.number;
    if (!isAllowed) return;
    this.#unrecorded.allowed.push(call.number);
    this.#allowed.add(call.number);
  }

  #warnOfRefusal(call: Call, isRepeat: boolean): void {
    const kind = isRepeat ? 'repeated-work' : 'unshielded-calls';
    if (this.#warned.has(kind)) return;
    this.#warned.add(kind);
    this.warnings.add(
      kind,
      `after the cancellation, ${isRepeat ? 'a loop or a pool' : 'the code'} has gone on to ` +
        `${call.label}, which did not run; use ctx.shield if it cleans up, ` +
        'or else stop at ctx.isCancelled',
    );
  }
}
