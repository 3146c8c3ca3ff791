// Tells whether a call after a cancellation only repeats the cancelled work, as in a loop or a pool
// that swallows the error. A skipped compensation does more harm than one more step, so a call is
// a repeat only if its stack, its code and its name all agree.

import type { Call } from '../run/calls/call.js';
import { Step } from '../run/calls/step.js';
import { type Stack, goesBack, hasMovedOn, innerPlaceOf, placeOf } from './stacks.js';

/** Words by which a name says that its call undoes something. */
const UNDOES = /\b(undo|compensat|roll ?back)/;
/** These can also be a workflow's main work, as in a batch of refunds. */
const MAY_UNDO = /\b(cancel|clean|delete|refund|release|remove|restore|revert|unlock|void)/;

/** What a branch has done since it got a rejection. */
export interface Reaction {
  readonly rejected: Stack;
  /** Its last repeat, and the calls that it had made before that. */
  readonly refused?: Stack;
  readonly spent?: ReadonlySet<string>;
  readonly made: ReadonlySet<string>;
}

export class Repeats {
  /** The places of the run's work, by its code. */
  readonly #places = new Map<string, Set<string>>();
  /** How many calls of each shape were open at the cancellation. */
  readonly #shapes = new Map<string, number>();
  /** The words of `MAY_UNDO` that the run has used before anything went wrong. */
  readonly #wordsOfWork = new Set<string>();
  hasRejections = false;

  /** Takes a call that is no clean-up. */
  addWork(call: Call, stack: Stack): void {
    const code = codeOf(call);
    const places = this.#places.get(code) ?? new Set();
    this.#places.set(code, places.add(placeOf(stack)));
    const word = MAY_UNDO.exec(wordsOf(call))?.[0];
    if (word && !this.hasRejections) this.#wordsOfWork.add(word);
  }

  cancelled(call: Call): void {
    if (!(call instanceof Step)) return;
    const shape = shapeOf(call);
    this.#shapes.set(shape, (this.#shapes.get(shape) ?? 0) + 1);
  }

  includes(call: Call, stack: Stack, { rejected, refused, spent }: Reaction): boolean {
    // A loop gets to run its `catch` for the cancelled turn, but not for each refused one.
    if (spent?.has(keyOf(call, stack))) return true;
    if (this.#isNamedAsUndo(call)) return false;
    // The first calls of a pool come by another way than the later ones, so their stacks differ.
    const isOfPool = (this.#shapes.get(shapeOf(call)) ?? 0) > 1;
    if (isOfPool && !hasMovedOn(rejected, stack)) return true;
    const isInLoop = [rejected, refused].some((before) => before && goesBack(before, stack));
    return isInLoop && this.#isKnown(call, stack);
  }

  #isKnown(call: Call, stack: Stack): boolean {
    const inner = innerPlaceOf(stack);
    return [...(this.#places.get(codeOf(call)) ?? [])].some((place) => place.endsWith(inner));
  }

  #isNamedAsUndo(call: Call): boolean {
    const words = wordsOf(call);
    const word = MAY_UNDO.exec(words)?.[0];
    return UNDOES.test(words) || (word !== undefined && !this.#wordsOfWork.has(word));
  }
}

export function afterCleanUp(reaction: Reaction, call: Call, stack: Stack): Reaction {
  return { ...reaction, made: new Set(reaction.made).add(keyOf(call, stack)) };
}

export function afterRefusal(reaction: Reaction, stack: Stack): Reaction {
  return { ...reaction, refused: stack, spent: reaction.made };
}

function keyOf(call: Call, stack: Stack): string {
  return `${codeOf(call)}\n${placeOf(stack)}`;
}

/** What the call runs. All waits count as the same. */
function codeOf(call: Call): string {
  if (call instanceof Step) return String(call.code);
  return call.isWork ? call.label : '';
}

/** Steps such as "send 1" and "send 2" have the same shape if they have the same code. */
function shapeOf(call: Call): string {
  return `${call.label.replace(/\d+/g, '0')} ${codeOf(call)}`;
}

/** Splits names such as "hotelUndo" and "hotel_undo". A wait undoes nothing. */
function wordsOf(call: Call): string {
  return call.isWork ? call.label.replace(/[_-]|(?<=[a-z])(?=[A-Z])/g, ' ').toLowerCase() : '';
}
