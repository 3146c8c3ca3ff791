/// A timeout that is long enough for a busy machine.
export const PATIENCE_MS = 90_000;

/// Waits until `check` returns something.
export async function until(check, what = 'the condition') {
  const end = Date.now() + PATIENCE_MS;
  for (;;) {
    const found = await check();
    if (found) return found;
    if (Date.now() > end) throw new Error(`waited in vain for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}
