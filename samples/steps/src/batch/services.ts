// A stand-in for a mail service.

import { note } from '../journal.js';

/** Sends the newsletter to one page of the list of subscribers. */
export async function sendPage(page: number): Promise<void> {
  note(`sent page ${page}`);
}
