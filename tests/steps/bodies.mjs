// What steps and activities do, and the messages that steps and callers send to runs.

import { createHash, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { note } from './ledger.mjs';
import { sdk } from './sdk.mjs';

export const mix = (...parts) =>
  createHash('sha256').update(parts.join(' ')).digest('hex').slice(0, 8);
export const isOpen = (gate) => existsSync(`gate-${gate}`);
/** `client` is the worker or the caller of this process. A step may begin before it resolves. */
export const program = { client: undefined };

async function pass(gate, signal) {
  while (gate && !isOpen(gate)) await delay(20, null, { signal });
}

/** The ledger gets each message that the server acknowledges. The run may have closed by now. */
export async function send(workflow, { kind, name }) {
  const value = `${name} ${randomUUID()}`;
  try {
    const handle = (await program.client).handle(workflow);
    if (kind === 'signal') await handle.signal(name, value);
    else if (kind === 'query') await handle.query(name);
    else await handle.cancel();
    note('acknowledged', { workflow, message: kind, name, value });
  } catch (error) {
    note('refused', { workflow, message: kind, name, error: String(error) });
    // A step that is cut off must not succeed, because the run may wait for its message.
    if (error.name === 'ClosedError') await new Promise(() => {});
  }
}

export async function execute(ctx, part, flow, info) {
  const { name, ms, failures, fatal, gate, deaf, sends = [] } = part;
  const { attempt, idempotencyKey } = info;
  const signal = deaf ? undefined : info.signal;
  const execution = randomUUID();
  const facts = { workflow: ctx.workflowId, run: ctx.runId, name, attempt, execution };
  note('step', { ...facts, idempotencyKey, after: flow.after });
  for (const message of sends) await send(ctx.workflowId, message);
  if (ms) await delay(ms, null, { signal });
  if (attempt <= failures) {
    throw new (fatal ? sdk.NonRetryableError : Error)(`execution ${execution} has failed`);
  }
  await pass(gate, signal);
  note('success', facts);
  return { value: mix(flow.value, name, attempt), after: [execution] };
}

export async function work({ name, ms, fatal, gate }, value) {
  note('activity', { name });
  await delay(ms);
  await pass(gate);
  if (fatal) throw new sdk.NonRetryableError(`${name} has failed`);
  return mix(value, name);
}
