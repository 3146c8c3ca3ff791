/** Turns the entries of its streams into a chat. */
import type { ChatEvent, Continued } from '../chat.js';

/** An entry of `?view=entries`: a message, or the mark of a retry. */
export type Entry = { offset: string; producer: string; attempt: number } & ({ data: ChatEvent | Continued } | { retry: true });

export class Transcript {
  /** Each activity is one producer, and gives one item of the chat. */
  readonly items = new Map<string, ChatEvent>();
  /** Where to go on reading. */
  part = 0;
  offset = '-1';
  /** The producer that has ended this part. */
  private continuedBy?: string;

  add(entry: Entry): void {
    const before = this.items.get(entry.producer);
    if ('retry' in entry) {
      // What the producer has written so far belongs to an attempt that has failed.
      this.items.delete(entry.producer);
      if (this.continuedBy === entry.producer) this.continuedBy = undefined;
    } else if (entry.data.type === 'continued') {
      this.continuedBy = entry.producer;
    } else if (before?.type === 'text' && entry.data.type === 'text') {
      before.text += entry.data.text;
    } else {
      this.items.set(entry.producer, { ...entry.data });
    }
    this.offset = entry.offset;
  }

  /** Call it when the stream has no more entries. Returns whether the chat goes on in its next part. */
  advance(): boolean {
    if (!this.continuedBy) return false;
    [this.part, this.offset, this.continuedBy] = [this.part + 1, '-1', undefined];
    return true;
  }

  /** The first item of a type, perhaps with an id. */
  find<T extends ChatEvent['type']>(type: T, id?: string): Extract<ChatEvent, { type: T }> | undefined {
    const matches = (item: ChatEvent): item is Extract<ChatEvent, { type: T }> => item.type === type && (!id || ('id' in item && item.id === id));
    return [...this.items.values()].find(matches);
  }
}
