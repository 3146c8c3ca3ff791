// How an error steers its retry.

import { types } from 'node:util';
import { toMilliseconds } from '../options.js';

const SECONDS = /^\s*\d+(\.\d+)?\s*$/;
const TIME_OF_DAY = /\d:\d\d/;
const DAY = 86_400_000;

/**
 * The pause that the error's `retryAfter` asks for. Without a readable one, it is the usual pause.
 */
export function pauseAfter(error: unknown, usual: number): number {
  try {
    const { retryAfter } = error as { retryAfter?: unknown };
    return toMilliseconds(toDuration(retryAfter, usual), 'retryAfter');
  } catch {
    return usual;
  }
}

function toDuration(retryAfter: unknown, usual: number): number | string {
  if (types.isDate(retryAfter)) return retryAfter.getTime() - Date.now();
  if (typeof retryAfter === 'number') return fromNumber(retryAfter, usual);
  if (typeof retryAfter !== 'string') return usual;
  // These are the two forms of the header Retry-After.
  if (SECONDS.test(retryAfter)) return fromNumber(Number(retryAfter) * 1000, 0);
  return TIME_OF_DAY.test(retryAfter) ? Date.parse(retryAfter) - Date.now() : retryAfter;
}

/** A number is milliseconds, but the errors of some libraries have seconds or a Unix time. */
function fromNumber(number: number, usual: number): number {
  if (!Number.isFinite(number)) return usual;
  const now = Date.now();
  if (number > now / 2) return number - now;
  if (Math.abs(number * 1000 - now) < DAY) return number * 1000 - now;
  // If this means seconds, such short pauses would use up all attempts at once.
  return number < 1000 ? Math.max(number, usual) : number;
}
