// The worker of bench/replay. With two numbers, it starts the runs from the first to the second, and ends when they all wait.
// Without them, it has the new code, which breaks run 777 alone.

import { serve, workflow } from '../clients/workflows/dist/index.js';

const PATHS = 50;
const STARTERS = 100;
const [first, end] = process.argv.slice(2).map(Number);
const arrivals = new Map();

const order = workflow('Order', async (ctx, { number }) => {
  await Promise.all(['check', 'reserve', 'charge'].map((name) => ctx.step(name, () => ({ receipt: `${name}-${number}` }))));
  const rare = end ? 'refund' : 'repay';
  await ctx.step(number === 777 ? rare : `ship-${number % (PATHS - 1)}`, () => arrivals.get(number)?.());
  await ctx.signal('delivered');
});

const worker = await serve({ taskQueue: 'orders', workflows: [order] });
let next = first;

async function startRuns() {
  while (next < end) {
    const number = next++;
    const arrival = new Promise((resolve) => arrivals.set(number, resolve));
    await worker.start(order, { id: `order-${number}`, args: [{ number }] });
    await arrival;
    arrivals.delete(number);
  }
}

if (end) {
  await Promise.all(Array.from({ length: STARTERS }, startRuns));
  await worker.stop();
}
