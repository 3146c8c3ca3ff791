// A flow: a report waits for three jobs in another queue, and uses their results. All four are added with one commit.
import assert from 'node:assert/strict';
import { FlowProducer, QueueEvents, Worker } from 'bullmq';

const ORDERS = { north: [120, 80], south: [300], west: [45, 55, 100] };
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

export async function flow(say) {
  const [flows, events] = [new FlowProducer(), new QueueEvents('reports')];
  const regions = new Worker('regions', async (job) => sum(ORDERS[job.name]), { connection: {}, concurrency: 3 });
  const reports = new Worker('reports', async (job) => sum(Object.values(await job.getChildrenValues())), { connection: {} });
  regions.on('completed', (job, sales) => say(`${job.name}: ${sales}`));
  const children = Object.keys(ORDERS).map((name) => ({ name, queueName: 'regions' }));
  const { job } = await flows.add({ name: 'sales', queueName: 'reports', children });
  const total = await job.waitUntilFinished(events);
  assert.equal(total, 700);
  say(`the report: ${total}`);
  await Promise.all([regions.close(), reports.close(), events.close(), flows.close()]);
}
