// What has gone wrong in a run without stopping it. It goes to the history and to `onError`.

import { CancelledError } from '../errors.js';
import { toFailure } from '../wire/failures.js';
import type { Notes } from './notes.js';

export type WarningKind =
  | 'unread-signals'
  | 'lost-signal'
  | 'empty-signal'
  | 'competing-waits'
  | 'late-result'
  | 'shared-name'
  | 'unfinished-calls'
  | 'unfinished-handlers'
  | 'unhandled-error'
  | 'repeated-work'
  | 'unshielded-calls'
  | 'interrupted-step'
  | 'stranded';

const MESSAGE_MAX = 2000;
const LISTED_MAX = 5;

export class Warnings {
  /** The close is decided, so the code can no longer change the run. */
  isClosed = false;
  /** Not while a run with legacy rules is open, since earlier workers would refuse the marker. */
  areRecorded = true;
  /** The errors of branches that the code may still await. */
  readonly #unhandled = new Map<Promise<unknown>, string>();
  #hasAddedUnhandled = false;

  constructor(
    private readonly notes: Notes,
    private readonly report: (text: string, cause?: unknown) => void,
  ) {}

  add(kind: WarningKind, text: string): void {
    if (this.notes.isReplaying) return;
    const message = text.slice(0, MESSAGE_MAX);
    if (!this.areRecorded) this.report(message);
    else if (this.notes.write('warning', { kind, message }, message)) this.report(message);
  }

  unhandled(promise: Promise<unknown>, error: unknown): void {
    const { message = '', applicationFailureInfo } = toFailure(error);
    const type = applicationFailureInfo?.type;
    if (type === new CancelledError().name) return;
    this.#unhandled.set(promise, message);
    // These are mistakes, whether or not the code awaits the branch later.
    const isMistake = type === 'TypeError' || type === 'ReferenceError';
    if (this.#hasAddedUnhandled || isMistake) this.report(branchHasFailed([message]), error);
  }

  handled(promise: Promise<unknown>): void {
    this.#unhandled.delete(promise);
  }

  /** Adds the last warning of a run. Branches that fail later only go to `onError`. */
  addUnhandled(): void {
    const messages = [...new Set(this.#unhandled.values())];
    if (messages.length > 0) this.add('unhandled-error', branchHasFailed(messages));
    this.#hasAddedUnhandled = true;
  }
}

function branchHasFailed(messages: readonly string[]): string {
  return `a branch that nothing awaits has failed: ${listed(messages)}`;
}

export function listed(items: readonly string[]): string {
  const more = items.length - LISTED_MAX;
  return items.slice(0, LISTED_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

export function quoted(names: Iterable<string>): string {
  return Array.from(names, (name) => `"${name}"`).join(', ') || 'none';
}
