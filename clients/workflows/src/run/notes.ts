// The markers that belong to no call. A replay reads them before it begins, because each is written
// after the code has acted on it. The marker `steadfast-KIND` has its value in `details.KIND`.

import { CommandType, type HistoryEvent } from '../wire/messages.js';
import { jsonPayload, unpack } from '../wire/payloads.js';
import type { Commands } from './commands.js';
import { summaryOf } from './marker.js';

interface Values {
  /** The name of a patch that applies to the run. */
  patch: string;
  /** The number of a wait that has lost a race, and leaves signals to later waits. */
  'kept-signal': number;
  /** Of the calls since the last such note and up to `through`, those that count as clean-up. */
  cancellation: { through: number; allowed: number[] };
  warning: { kind: string; message: string };
}
type Kind = keyof Values;

const KINDS: readonly Kind[] = ['patch', 'kept-signal', 'cancellation', 'warning'];
const BY_MARKER = new Map(KINDS.map((kind) => [`steadfast-${kind}`, kind]));

const keyOf = (kind: Kind, value: unknown): string => `${kind} ${JSON.stringify(value)}`;

export function isNote({ markerRecorded }: HistoryEvent): boolean {
  return BY_MARKER.has(markerRecorded?.markerName ?? '');
}

export class Notes {
  /** Whether a worker has already committed what the code does now. */
  isReplaying = false;
  readonly #written = new Map<string, { kind: Kind; value: unknown }>();
  readonly #denied = new Set<string>();

  constructor(private readonly commands: Commands) {}

  read(events: readonly HistoryEvent[]): void {
    for (const { markerRecorded } of events) {
      const kind = BY_MARKER.get(markerRecorded?.markerName ?? '');
      if (!kind) continue;
      const [value] = unpack(markerRecorded?.details?.[kind], `the marker of a ${kind}`);
      this.#written.set(keyOf(kind, value), { kind, value });
      this.commands.confirm(keyOf(kind, value));
    }
  }

  all<K extends Kind>(kind: K): Values[K][] {
    const notes = [...this.#written.values()].filter((note) => note.kind === kind);
    return notes.map((note) => note.value as Values[K]);
  }

  /** Returns false if the run has this note already. */
  write<K extends Kind>(kind: K, value: Values[K], summary: string): boolean {
    const key = keyOf(kind, value);
    if (this.#written.has(key)) return false;
    this.#written.set(key, { kind, value });
    this.commands.add(key, {
      commandType: CommandType.recordMarker,
      userMetadata: summaryOf(summary),
      recordMarker: { markerName: `steadfast-${kind}`, details: { [kind]: [jsonPayload(value)] } },
    });
    return true;
  }

  /**
   * Answers a question once for the run. The first worker to get here gives `answer`, and writes a
   * note if that is yes. A replay goes by the note.
   */
  decide<K extends Kind>(kind: K, value: Values[K], summary: string, answer: boolean): boolean {
    const key = keyOf(kind, value);
    if (this.#written.has(key)) return true;
    if (answer && !this.isReplaying && !this.#denied.has(key)) {
      return this.write(kind, value, summary);
    }
    this.#denied.add(key);
    return false;
  }
}
