// Prints how many objects of finished steps are in memory while their run goes on.

import { serve, workflow } from '../../dist/index.js';

const references = [];

function capturingStep(ctx, name) {
  const captured = { name };
  references.push(new WeakRef(captured));
  const body = ({ signal, stream }) => {
    signal.addEventListener('abort', () => captured);
    stream('names').write(captured);
  };
  return ctx.step(name, body, { timeout: '1h', retry: { if: () => captured } });
}

function count() {
  globalThis.gc();
  return `${references.filter((it) => it.deref()).length} of ${references.length}`;
}

const main = workflow('main', async (ctx) => {
  for (let index = 0; index < 20; index++) await capturingStep(ctx, `step ${index}`);
  await ctx.step('move on', () => {});
  return ctx.step('count', count);
});

const worker = await serve({ taskQueue: process.argv[2], workflows: [main] });
console.log(await worker.run(main, { taskTimeout: '2m' }));
await worker.stop();
