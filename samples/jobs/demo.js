// Runs the samples of job queues, and fails if one does not end as it should. Only the payment needs more than BullMQ's own API.
import { setDefaultBackendFactory } from 'bullmq';
import { steadfast } from 'steadfast-bullmq';
import { emails } from './emails.js';
import { fairness } from './fairness.js';
import { flow } from './flow.js';
import { images } from './images.js';
import { payment } from './payment.js';

// The one line that moves an application from Redis to Steadfast.
setDefaultBackendFactory(steadfast({ url: `http://${process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243'}` }));

for (const sample of [emails, payment, images, flow, fairness]) {
  console.log(`\nJobs: ${sample.name}`);
  await sample((line) => console.log(`  ${line}`));
}
