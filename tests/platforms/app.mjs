// Begins a job and a function. The job and the second step go on when the standard input ends.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { Queue, Worker, setDefaultBackendFactory } from 'bullmq';
import { Inngest } from 'inngest';
import { serve } from 'inngest/node';
import { steadfast } from '../../clients/bullmq/src/index.js';

const released = once(process.stdin.resume(), 'end');

async function work(name) {
  console.log(`the ${name} is in flight`);
  await released;
  return `result of the ${name}`;
}

setDefaultBackendFactory(steadfast());
await new Queue('orders', { connection: {} }).add('ship', {});
new Worker('orders', () => work('job'), { connection: {} }).on('error', console.error);

const inngest = new Inngest({ id: 'shop' });
const order = inngest.createFunction({ id: 'order', triggers: [{ event: 'ordered' }] }, async ({ step }) => {
  await step.run('charge', () => console.log('charged'));
  await step.sleep('wait', 1);
  return step.run('ship', () => work('function'));
});
const app = createServer(serve({ client: inngest, functions: [order] })).listen(0, '127.0.0.1');
await once(app, 'listening');
const answer = await fetch(`http://127.0.0.1:${app.address().port}/api/inngest`, { method: 'PUT' });
if (!answer.ok) throw new Error(await answer.text());
await inngest.send({ name: 'ordered', data: {} });
