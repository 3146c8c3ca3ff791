// One workflow that follows a plan of plans.py. Each execution of a step is written to the ledger, a file that outlasts a kill.

import { createHash, randomUUID } from 'node:crypto';
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { ActivityError, NonRetryableError, StepError, workflow } from '../../clients/workflows/dist/index.js';

const mix = (...parts) => createHash('sha256').update(parts.join(' ')).digest('hex').slice(0, 8);
const isOpen = (gate) => existsSync(`gate-${gate}`);

export function note(kind, fields) {
  appendFileSync('ledger', `${JSON.stringify({ kind, at: Date.now(), pid: process.pid, ...fields })}\n`);
}

async function pass(gate, signal) {
  while (gate && !isOpen(gate)) await delay(20, null, { signal });
}

// A flow has the value so far, and in `after` the executions of the steps that it has last seen the outcomes of.
const follow = (ctx, part, flow) => kinds[part.kind](ctx, part, flow);
const next = (flow, ...parts) => ({ ...flow, value: mix(flow.value, ...parts) });
const join = (flows) => ({ value: mix(...flows.map((it) => it.value)), after: flows.flatMap((it) => it.after) });

const kinds = {
  async step(ctx, { name, ms, failures, attempts, pause, fatal, gate }, flow) {
    const execute = async ({ attempt, signal, idempotencyKey }) => {
      const execution = randomUUID();
      note('step', { workflow: ctx.workflowId, name, attempt, execution, idempotencyKey, after: flow.after });
      if (ms) await delay(ms, null, { signal });
      if (attempt <= failures) throw new (fatal ? NonRetryableError : Error)(`execution ${execution} has failed`);
      await pass(gate, signal);
      return { value: mix(flow.value, name, attempt), after: [execution] };
    };
    return ctx.step(name, execute, { retry: { attempts, initialDelay: pause, factor: 1 } });
  },

  // A crash costs an activity an attempt, and only its timeout tells the server of that.
  async activity(ctx, part, flow) {
    const options = { timeout: '1h', heartbeatTimeout: '2s', retry: { attempts: 1000, initialDelay: 20, factor: 1 } };
    return { ...flow, value: await ctx.activity('work', [part, flow.value], options) };
  },

  async sleep(ctx, { ms }, flow) {
    await ctx.sleep(ms);
    return flow;
  },

  async signal(ctx, { name, timeout }, flow) {
    return next(flow, (await ctx.signal(name, { timeout: timeout ?? undefined })) ?? 'timeout');
  },

  async ticks(ctx, { count }, flow) {
    for (let tick = 0; tick < count; tick++) await null;
    return flow;
  },

  // Stops the whole process between two calls of `ctx`.
  async halt(ctx, { gate }, flow) {
    if (!isOpen(gate)) note('halt', { workflow: ctx.workflowId });
    while (!isOpen(gate)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    return flow;
  },

  async sequence(ctx, { parts }, flow) {
    for (const part of parts) flow = await follow(ctx, part, flow);
    return flow;
  },

  async parallel(ctx, { parts }, flow) {
    return join(await Promise.all(parts.map((part) => follow(ctx, part, flow))));
  },

  // The result does not depend on the winner, but the name of the next step does. So a replay must find the same winner.
  async race(ctx, { parts, then }, flow) {
    const [winner, { after }] = await Promise.race(parts.map(async (part, index) => [index, await follow(ctx, part, flow)]));
    const noted = await follow(ctx, { ...then, name: `${then.name}-won-by-${winner}` }, { ...flow, after });
    return { ...flow, after: noted.after };
  },

  async caught(ctx, { part }, flow) {
    try {
      return await follow(ctx, part, flow);
    } catch (error) {
      if (!(error instanceof StepError || error instanceof ActivityError)) throw error;
      return { ...next(flow, 'caught'), after: /execution (\S+) has failed/.exec(error.message)?.slice(1) ?? [] };
    }
  },

  async unawaited(ctx, { name, ms }, flow) {
    ctx.step(name, async ({ attempt, idempotencyKey }) => {
      const execution = randomUUID();
      note('step', { workflow: ctx.workflowId, name, attempt, execution, idempotencyKey, after: flow.after });
      await delay(ms);
      return { after: [execution] };
    });
    return flow;
  },
};

export const plan = workflow('plan', async (ctx, root) => (await follow(ctx, root, { value: '', after: [] })).value);

export async function work({ name, ms, fatal, gate }, value) {
  note('activity', { name });
  await delay(ms);
  await pass(gate);
  if (fatal) throw new NonRetryableError(`${name} has failed`);
  return mix(value, name);
}
