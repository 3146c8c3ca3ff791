/** Turns the entries of a stream into a chat. */
import type { ChatEvent } from '../chat.js';

/** An entry of `?view=entries`: a message, or the mark of a retry. */
export type Entry = { offset: string; producer: string; attempt: number } & ({ data: ChatEvent } | { retry: true });

export class Transcript {
  /** Each activity is one producer, and gives one item of the chat. */
  readonly items = new Map<string, ChatEvent>();
  /** Where to go on reading. */
  offset = '-1';

  add(entry: Entry): void {
    const before = this.items.get(entry.producer);
    if ('retry' in entry) {
      // What the producer has written so far belongs to an attempt that has failed.
      this.items.delete(entry.producer);
    } else if (before?.type === 'text' && entry.data.type === 'text') {
      before.text += entry.data.text;
    } else {
      this.items.set(entry.producer, { ...entry.data });
    }
    this.offset = entry.offset;
  }

  /** The first item of a type, perhaps with an id. */
  find<T extends ChatEvent['type']>(type: T, id?: string): Extract<ChatEvent, { type: T }> | undefined {
    const matches = (item: ChatEvent): item is Extract<ChatEvent, { type: T }> => item.type === type && (!id || ('id' in item && item.id === id));
    return [...this.items.values()].find(matches);
  }
}
