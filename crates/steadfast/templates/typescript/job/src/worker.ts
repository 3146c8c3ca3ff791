import './backend.js';
import { Worker } from 'bullmq';
import { greet } from './greet.js';

const worker = new Worker('greetings', greet, { connection: {} });
worker.on('failed', (job, error) => console.error(`Job ${job?.id} has failed: ${error.message}`));
process.once('SIGTERM', () => worker.close());
