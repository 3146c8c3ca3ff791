import './backend.js';
import { Queue, QueueEvents } from 'bullmq';

const queue = new Queue('greetings');
const job = await queue.add('greet', { name: 'Ada' }, { attempts: 3, backoff: 1000 });
console.log(`Added job ${job.id}.`);
const events = new QueueEvents('greetings', { connection: {}, lastEventId: '0' });
console.log('Result:', await job.waitUntilFinished(events));
await Promise.all([events.close(), queue.close()]);
