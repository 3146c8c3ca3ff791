// A worker whose runs end its process. Its argument is the task queue.

import { setTimeout } from 'node:timers/promises';
import { serve, workflow } from 'steadfast-workflows';

const crash = () => process.exit(7);

const workflows = [
  workflow('step', (ctx, attempts) => ctx.step('crash', crash, { retry: { attempts } })),
  workflow('beside', (ctx) => {
    const options = { retry: { attempts: 1 } };
    const steps = [
      ctx.step('before', () => setTimeout(10, 'fine'), options),
      ctx.step('crash', crash, options),
      ctx.step('after', () => setTimeout(10, 'fine'), options),
    ];
    return Promise.all(steps.map((step) => step.catch((error) => error.cause.name)));
  }),
  workflow('main', async () => crash()),
];

await serve({ taskQueue: process.argv[2], workflows });
