// A stand-in for a travel agency.

import { setTimeout } from 'node:timers/promises';
import { NonRetryableError } from 'steadfast-workflows';
import { note } from '../journal.js';

export type Part = 'flight' | 'hotel' | 'car';

export interface Trip {
  id: string;
  /** The agency refuses this part. */
  soldOut?: Part;
  /** The agency needs an hour for this part. */
  slow?: Part;
}

const HOUR = 3_600_000;
const bookings = new Set<string>();

export async function book(trip: Trip, part: Part, signal: AbortSignal): Promise<void> {
  if (part === trip.soldOut) throw new NonRetryableError(`the ${part} is sold out`);
  if (part === trip.slow) {
    note(`waiting for the ${part}`);
    await setTimeout(HOUR, undefined, { signal });
  }
  bookings.add(`${trip.id}/${part}`);
  note(`booked the ${part}`);
}

/** It does nothing if the part is not booked. */
export async function release(trip: Trip, part: Part): Promise<void> {
  if (bookings.delete(`${trip.id}/${part}`)) note(`released the ${part}`);
}
