// The stand-ins for other services note here what they have done. The demo prints it, and the
// tests check it.

import { EventEmitter } from 'node:events';

export const journal = new EventEmitter<{ entry: [text: string] }>();

export function note(text: string): void {
  journal.emit('entry', text);
}
