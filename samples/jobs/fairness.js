// A rate limit for each customer: one customer's many jobs do not delay the few of another one.
import assert from 'node:assert/strict';
import { Queue, QueueEvents, Worker } from 'bullmq';

export async function fairness(say) {
  const [queue, events] = [new Queue('webhooks'), new QueueEvents('webhooks')];
  const customers = [...Array(6).fill('big-corp'), 'corner-shop'];
  const jobs = await queue.addBulk(customers.map((id) => ({ name: id, data: {}, opts: { group: { id } } })));

  const [began, order] = [Date.now(), []];
  const call = async (job) => {
    order.push(job.name);
    say(`${String(Date.now() - began).padStart(4)} ms  ${job.name}`);
  };
  const worker = new Worker('webhooks', call, { connection: {}, group: { limit: { max: 2, duration: 300 } } });
  await Promise.all(jobs.map((job) => job.waitUntilFinished(events)));
  assert.ok(order.indexOf('corner-shop') < 2);
  await Promise.all([worker.close(), events.close(), queue.close()]);
}
