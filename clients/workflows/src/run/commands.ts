// The commands that a run's code has caused, until the history shows them. A command and its event
// have the same key.

import { type Command, CommandType, type Failure } from '../wire/messages.js';
import { sizeOf } from '../wire/payloads.js';

/** A commit stays below this, unless one command is larger. gRPC's usual limit is twice as much. */
const COMMIT_BYTES_MAX = 2 << 20;
/** By default, the server allows a run this many pending activities, and as many children. */
const PENDING_MAX = 2000;

type Entry = [key: string, command: Command];

export class Commands {
  /** Markers, timers and cancellations. */
  readonly #unsent = new Map<string, Command>();
  readonly #activities = new Starts();
  readonly #children = new Starts();
  readonly #sent = new Set<string>();
  /** How many markers of steps are sent, and not in the history yet. */
  #sentSteps = 0;
  #markerBytes = 0;

  /** A run that is ending, by a close or a fault, sends only its markers. */
  constructor(private readonly isEnding: () => boolean) {}

  /** Whether there is nothing to send now. */
  get isEmpty(): boolean {
    return this.#markerBytes === 0 && this.#ready().length === 0;
  }

  get fitOneCommit(): boolean {
    const ready = this.#ready();
    return this.#nextCommit(ready).length === ready.length;
  }

  /** Whether a marker or a close fits into the next commit. */
  hasRoomFor(command: Command): boolean {
    return this.#markerBytes === 0 || this.#markerBytes + commandSize(command) <= COMMIT_BYTES_MAX;
  }

  isUnsent(key: string): boolean {
    return this.#unsent.has(key);
  }

  add(key: string, command: Command): void {
    this.withdraw(key);
    (this.#startsOf(command)?.unsent ?? this.#unsent).set(key, command);
    if (command.recordMarker) this.#markerBytes += commandSize(command);
  }

  /** Returns false if the command does not wait for a commit. */
  withdraw(key: string): boolean {
    const command = this.#unsent.get(key);
    if (!command) return this.#activities.unsent.delete(key) || this.#children.unsent.delete(key);
    if (command.recordMarker) this.#markerBytes -= commandSize(command);
    return this.#unsent.delete(key);
  }

  /** The history has an event with this key. Returns false if the code has not caused it. */
  confirm(key: string): boolean {
    return this.#sent.delete(key) || this.#leave(key);
  }

  /**
   * The history has the marker of a step. Returns whether it is one that was sent, and so need not
   * be read: the events that follow a commit begin with its own.
   */
  confirmStep(): boolean {
    if (this.#sentSteps === 0) return false;
    this.#sentSteps--;
    return true;
  }

  /** The activity or the child with this key has ended, which makes room for another one. */
  ended(key: string): void {
    this.#activities.pending.delete(key);
    this.#children.pending.delete(key);
  }

  /** The commands of the next commit. */
  take(): Command[] {
    const entries = this.#nextCommit(this.#ready());
    for (const [key, command] of entries) {
      this.#leave(key);
      if (command.recordMarker?.details?.step) this.#sentSteps++;
      else this.#sent.add(key);
    }
    return entries.map(([, command]) => command);
  }

  #leave(key: string): boolean {
    return this.#activities.start(key) || this.#children.start(key) || this.withdraw(key);
  }

  #ready(): Entry[] {
    const ready: Entry[] = [];
    const isEnding = this.isEnding();
    this.#unsent.forEach((command, key) => {
      if (command.recordMarker || !isEnding) ready.push([key, command]);
    });
    if (!isEnding) ready.push(...this.#activities.ready(), ...this.#children.ready());
    return ready;
  }

  /** It has all markers, because a step's result and what was decided after it belong together. */
  #nextCommit(ready: readonly Entry[]): Entry[] {
    let bytes = this.#markerBytes;
    return ready.filter(([, command]) => {
      if (command.recordMarker) return true;
      // The server may refuse an activity or a child, and the markers with it.
      if (this.#markerBytes > 0 && this.#startsOf(command)) return false;
      const isFirst = bytes === 0;
      bytes += commandSize(command);
      return isFirst || bytes <= COMMIT_BYTES_MAX;
    });
  }

  #startsOf(command: Command): Starts | undefined {
    if (command.scheduleActivityTask) return this.#activities;
    return command.startChildWorkflowExecution && this.#children;
  }
}

/** The commands that start activities, or children. Those beyond the server's limit wait. */
class Starts {
  readonly unsent = new Map<string, Command>();
  readonly pending = new Set<string>();

  ready(): Entry[] {
    const ready: Entry[] = [];
    for (const entry of this.unsent) {
      if (this.pending.size + ready.length >= PENDING_MAX) break;
      ready.push(entry);
    }
    return ready;
  }

  start(key: string): boolean {
    if (!this.unsent.delete(key)) return false;
    this.pending.add(key);
    return true;
  }
}

export function failCommand(failure: Failure): Command {
  return { commandType: CommandType.failWorkflowExecution, failWorkflowExecution: { failure } };
}

function commandSize(command: Command): number {
  const payloads =
    command.recordMarker?.details?.result ??
    command.scheduleActivityTask?.input ??
    command.startChildWorkflowExecution?.input ??
    command.continueAsNewWorkflowExecution?.input ??
    command.completeWorkflowExecution?.result;
  const failure = command.recordMarker?.failure;
  return 512 + sizeOf(payloads) + (failure ? JSON.stringify(failure).length : 0);
}
