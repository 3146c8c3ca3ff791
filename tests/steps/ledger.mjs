// The ledger is a file that all programs of a test append to. It outlasts a kill.

import { randomUUID } from "node:crypto";
import { openSync, writeSync } from "node:fs";

const file = openSync("ledger", "a");
/** Each invocation of a workflow's function has its own trace: what the code has seen, in order. */
const traces = new WeakMap();
let replayed;

export function note(kind, fields) {
  // All processes share the monotonic clock, which orders what happens within a millisecond.
  const times = {
    at: Date.now(),
    tick: Number(process.hrtime.bigint() / 1000n),
  };
  writeSync(
    file,
    `${JSON.stringify({ kind, ...times, pid: process.pid, ...fields })}\n`,
  );
}

export function beginTrace(ctx) {
  traces.set(ctx, { id: randomUUID(), seen: [] });
  replayed?.push(traces.get(ctx));
}

export function see(ctx, ...what) {
  const { id, seen } = traces.get(ctx);
  if (replayed) seen.push(what);
  else note("seen", { run: ctx.runId, trace: id, what });
}

/** Returns the trace of a replay, and keeps it out of the ledger. The process must be no worker. */
export async function traceOf(replay) {
  replayed = [];
  await replay();
  return replayed.at(-1).seen;
}
