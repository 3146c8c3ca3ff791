import './backend.js';
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { Queue, QueueEvents, Worker } from 'bullmq';
import { greet } from './greet.js';

const queue = new Queue(`test-${randomUUID()}`);
const events = new QueueEvents(queue.name, { connection: {}, lastEventId: '0' });
const worker = new Worker(queue.name, greet, { connection: {} });
after(() => Promise.all([worker.close(), events.close(), queue.close()]));

test('a job greets', async () => {
  const job = await queue.add('greet', { name: 'Grace' });
  assert.equal(await job.waitUntilFinished(events, 60_000), 'Greeted Grace');
});

test('a job without a name fails after all its attempts', async () => {
  const job = await queue.add('greet', {}, { attempts: 2 });
  await assert.rejects(job.waitUntilFinished(events, 60_000), /no name/);
  assert.equal((await queue.getJob(job.id!))?.attemptsMade, 2);
});
