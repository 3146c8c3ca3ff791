// A worker of the small SDK, as a process that a test can kill. Its arguments are the namespace, the task queue, and "changed" for new code.

import { setTimeout } from 'node:timers/promises';
import { serve, workflow } from '../../../clients/workflows/dist/index.js';

const [namespace, taskQueue, version] = process.argv.slice(2);

function callBank(attempt) {
  throw attempt === 1 ? new RangeError('no route to the bank') : new Error('503 from the bank');
}

const workflows = [
  workflow('order', async (ctx, attempts) => {
    await ctx.step('reserve', ({ attempt }) => (attempt === 1 ? callBank(attempt) : { shelf: 'B7', note: 'x'.repeat(300) }), { retry: { initialDelay: 1 } });
    await ctx.sleep(1);
    // Five attempts take four seconds, and the pauses after them minutes.
    await ctx.step('charge', ({ attempt }) => callBank(attempt), { retry: { attempts, initialDelay: 1, factor: 15 } });
  }),
  workflow('export', async (ctx) => {
    await ctx.step('fetch', () => 'rows');
    await ctx.step('render', ({ signal }) => setTimeout(3_600_000, undefined, { signal }));
  }),
  workflow('approval', async (ctx) => {
    await ctx.step(version === 'changed' ? 'notify' : 'ask', () => 'asked');
    return ctx.signal('approve', { timeout: '1d' });
  }),
  workflow('loop', async (ctx) => {
    for (const item of [1, 2]) await ctx.step('send', () => item);
  }),
  workflow('review', async (ctx) => {
    let approver;
    ctx.on('approve', (name) => (approver = name));
    ctx.query('status', () => (approver ? `approved by ${approver}` : 'in review'));
    if (ctx.patched('ask-first')) await ctx.step('ask', () => 'asked');
    await ctx.until(() => approver !== undefined, { timeout: '1d' });
  }),
  workflow('basket', (ctx) => ctx.child('order', { id: 'item', args: [1] })),
  workflow('payroll', async (ctx) => {
    const retry = { initialDelay: '1h', maxDelay: '1h' };
    try {
      await Promise.all(['Ada', 'Bo'].map((name) => ctx.step(`pay ${name}`, () => callBank(2), { retry })));
    } finally {
      await ctx.step('unlock', () => 'unlocked');
    }
  }),
];

await serve({ address: process.env.STEADFAST_ADDRESS, namespace, taskQueue, workflows, onError: () => {} });
