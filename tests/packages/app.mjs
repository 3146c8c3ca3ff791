// Runs a job with the packed steadfast-bullmq, and then a function, and prints their results.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { Queue, Worker, setDefaultBackendFactory } from 'bullmq';
import { Inngest } from 'inngest';
import { serve } from 'inngest/node';
import { steadfast } from 'steadfast-bullmq';

async function runJob() {
  setDefaultBackendFactory(steadfast());
  const queue = new Queue('sums', { connection: {} });
  await queue.add('double', { number: 21 });
  const worker = new Worker('sums', async (job) => 2 * job.data.number, { connection: {} });
  const [job] = await once(worker, 'completed');
  return (await queue.getJob(job.id)).returnvalue;
}

async function runFunction(resolve) {
  const inngest = new Inngest({ id: 'shop' });
  const greet = inngest.createFunction({ id: 'greet', triggers: [{ event: 'signed-up' }] }, async ({ event, step }) => {
    const greeting = await step.run('greet', () => `Hello, ${event.data.name}`);
    await step.sleep('wait', 1);
    resolve(greeting);
  });
  const app = createServer(serve({ client: inngest, functions: [greet] })).listen(0, '127.0.0.1');
  await once(app, 'listening');
  const answer = await fetch(`http://127.0.0.1:${app.address().port}/api/inngest`, { method: 'PUT' });
  if (!answer.ok) throw new Error(await answer.text());
  await inngest.send({ name: 'signed-up', data: { name: 'Ada' } });
}

const results = `job: ${await runJob()}\nfunction: ${await new Promise(runFunction)}\n`;
process.stdout.write(results, () => process.exit());
