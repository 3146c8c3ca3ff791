// A worker for the tests that need a process of their own. Its argument is the task queue.

import { NonRetryableError, serve, workflow } from 'steadfast-workflows';

let blocked = 0;

function hang(name) {
  console.log(name);
  return new Promise(() => {});
}

function block() {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3500);
  return ++blocked;
}

async function mail(ctx) {
  await ctx.step('mail', () => Promise.reject(new NonRetryableError('no address')));
}

const workflows = [
  workflow('hangs', (ctx) =>
    Promise.all([
      ctx.step('hang', () => hang('step'), { timeout: '1h' }),
      ctx.activity('hang', ['activity'], { heartbeatTimeout: '1h' }),
    ]),
  ),
  workflow('blocks', (ctx) => ctx.step('block', block)),
  workflow('count', (ctx) => ctx.step('count', () => blocked)),
  workflow('refused', async (ctx) => {
    const branches = [[new WeakMap()], 'no array'].map(async (args) => ctx.activity('hang', args));
    await ctx.sleep(1);
    return (await Promise.allSettled(branches)).map(({ reason }) => reason.name);
  }),
  workflow('branches', async (ctx) => {
    const mailed = mail(ctx);
    void Promise.any([ctx.step('call', () => Promise.reject(new NonRetryableError('no number')))]);
    await ctx.sleep(200);
    return mailed.catch((error) => error.message);
  }),
];

const worker = await serve({ taskQueue: process.argv[2], workflows, activities: { hang } });
process.once('SIGTERM', () => worker.stop({ grace: 100 }));
