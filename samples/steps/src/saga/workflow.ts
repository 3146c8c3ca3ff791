// A trip is booked whole or not at all. After a failure or a cancellation, the bookings are
// released in reverse order.

import { type Context, isMistake, workflow } from 'steadfast-workflows';
import { type Part, type Trip, book, release } from './services.js';

const PARTS: Part[] = ['flight', 'hotel', 'car'];

export const bookTrip = workflow('bookTrip', bookAll, { edition: 2 });

async function bookAll(ctx: Context<2>, trip: Trip): Promise<string> {
  const attempted: Part[] = [];
  try {
    for (const part of PARTS) {
      // This comes first, because a call that fails may have taken effect.
      attempted.push(part);
      await ctx.step(`book the ${part}`, ({ signal }) => book(trip, part, signal));
    }
    return 'booked';
  } catch (error) {
    // After a mistake in this code, the run waits for a fix, and then still needs its bookings.
    if (isMistake(error)) throw error;
    // After a cancellation, only the calls inside a shield run.
    await ctx.shield(() => compensate(ctx, trip, attempted));
    throw error;
  }
}

async function compensate(ctx: Context<2>, trip: Trip, parts: Part[]): Promise<void> {
  for (const part of parts.toReversed()) {
    await ctx.step(`release the ${part}`, () => release(trip, part), {
      retry: { attempts: Infinity },
    });
  }
}
