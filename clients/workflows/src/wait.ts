import { DELAY_MAX } from './options.js';

/** Returns at this time, or when the promise has settled. */
export async function waitUntil(time: number, promise: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  await Promise.race([promise, new Promise((resolve) => (timer = setTimeout(resolve, Math.min(Math.max(time - Date.now(), 1), DELAY_MAX))))]);
  clearTimeout(timer);
}
