// A worker of the small SDK that interprets the programs of ../changes.py. ../deploys.py lists its variables.

import { readFileSync } from 'node:fs';
import { serve, workflow } from '../../../clients/workflows/dist/index.js';
import activities from './activities.cjs';

const stepNames = new WeakMap();

/** The steps of a run need different names. */
function uniqueName(ctx, name) {
  const earlier = stepNames.get(ctx) ?? [];
  stepNames.set(ctx, [...earlier, name]);
  return `${name} ${earlier.filter((it) => it === name).length + 1}`;
}

const operations = {
  activity: (ctx, { name, size, seconds }) => ctx.activity(name, [size], { timeout: seconds * 1000 }),
  local: (ctx, { name, size }) => ctx.step(uniqueName(ctx, name), () => activities[name](size)),
  parallel: (ctx, { body }) => Promise.all(body.map((operation) => interpret(ctx, [operation]))),
  repeat: (ctx, { body, times }) => interpret(ctx, Array(times).fill(body).flat()),
  timer: (ctx, { milliseconds }) => ctx.sleep(milliseconds),
  signal: (ctx, { name }) => ctx.signal(name),
  receive: (ctx, { name }) => ctx.signal(name),
  child: (ctx, { name }) => ctx.child(name),
  patch: (ctx, { name, old, body }) => interpret(ctx, ctx.patched(name) ? body : old),
  log: () => console.log('the order goes on'),
  bug() {
    throw new TypeError('the order has no address');
  },
  fail() {
    throw new Error('the order is refused');
  },
};

async function interpret(ctx, program) {
  for (const operation of program) {
    if (operation.op === 'return') return;
    await operations[operation.op](ctx, operation);
  }
}

const programs = JSON.parse(readFileSync(process.env.PROGRAMS, 'utf8'));
const workflows = Object.entries(programs).map(([type, program]) => workflow(type, (ctx) => interpret(ctx, program)));
await serve({ taskQueue: process.env.TASK_QUEUE, workflows, activities });
