// The commands that a run's code has caused, until the history shows them. A command and its event have the same key.

import type { Command } from './messages.js';
import { sizeOf } from './payloads.js';

/** A commit stays below this, unless one command is larger. gRPC's usual limit is twice as much. */
const COMMIT_BYTES_MAX = 2 << 20;

function commandSize({ recordMarker, scheduleActivityTask, completeWorkflowExecution }: Command): number {
  const payloads = recordMarker?.details?.result ?? scheduleActivityTask?.input ?? completeWorkflowExecution?.result;
  return 512 + sizeOf(payloads) + (recordMarker?.failure ? JSON.stringify(recordMarker.failure).length : 0);
}

export class Commands {
  readonly #unsent = new Map<string, Command>();
  readonly #sent = new Set<string>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#unsent.size === 0;
  }

  get fitOneCommit(): boolean {
    return this.#unsent.size <= 1 || (this.#bytes <= COMMIT_BYTES_MAX && !this.#defersActivities);
  }

  /** The server may refuse an activity, and its whole commit with it. So markers go first. */
  get #defersActivities(): boolean {
    const unsent = [...this.#unsent.values()];
    return unsent.some((command) => command.scheduleActivityTask) && unsent.some((command) => command.recordMarker);
  }

  hasRoomFor(command: Command): boolean {
    return this.isEmpty || this.#bytes + commandSize(command) <= COMMIT_BYTES_MAX;
  }

  add(key: string, command: Command): void {
    this.withdraw(key);
    this.#unsent.set(key, command);
    this.#bytes += commandSize(command);
  }

  /** Returns false if the command does not wait for a commit. */
  withdraw(key: string): boolean {
    const command = this.#unsent.get(key);
    if (command) this.#bytes -= commandSize(command);
    return this.#unsent.delete(key);
  }

  withdrawAllButMarkers(): void {
    for (const [key, command] of this.#unsent) if (!command.recordMarker) this.withdraw(key);
  }

  /** The history has an event with this key. Returns false if the code has caused no such command. */
  confirm(key: string): boolean {
    return this.#sent.delete(key) || this.withdraw(key);
  }

  /** The commands of the next commit. */
  take(): Command[] {
    const taken: Command[] = [];
    const defersActivities = this.#defersActivities;
    let bytes = 0;
    for (const [key, command] of this.#unsent) {
      if (defersActivities && command.scheduleActivityTask) continue;
      bytes += commandSize(command);
      if (bytes > COMMIT_BYTES_MAX && taken.length > 0) break;
      taken.push(command);
      this.withdraw(key);
      this.#sent.add(key);
    }
    return taken;
  }
}
