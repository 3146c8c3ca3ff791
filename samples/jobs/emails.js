// E-mails: a mail server that fails now and then, retries with backoff, and no second mail for a double click.
import assert from 'node:assert/strict';
import { Queue, QueueEvents, Worker } from 'bullmq';

export async function emails(say) {
  const [queue, events] = [new Queue('emails'), new QueueEvents('emails')];
  const options = { attempts: 5, backoff: { type: 'exponential', delay: 100 }, deduplication: { id: 'welcome-ada' } };
  const job = await queue.add('welcome', { to: 'ada@example.com' }, options);
  const again = await queue.add('welcome', { to: 'ada@example.com' }, options);
  assert.equal(again.id, job.id);
  say(`Ada has clicked twice, and there is one job: ${job.id}`);

  const send = async (job) => {
    if (job.attemptsMade < 2) throw new Error('421 the mail server is busy');
    return `sent to ${job.data.to}`;
  };
  const worker = new Worker('emails', send, { connection: {} });
  worker.on('failed', (job, error) => say(`attempt ${job.attemptsMade}: ${error.message}`));
  say(await job.waitUntilFinished(events));
  await Promise.all([worker.close(), events.close(), queue.close()]);
}
