// Runs the samples against a server, and prints what happens.

import { randomUUID } from 'node:crypto';
import { parseArgs } from 'node:util';
import { type Worker, serve } from 'steadfast-workflows';
import { showApproval } from './approval/demo.js';
import { showBatch } from './batch/demo.js';
import { journal } from './journal.js';
import { showPayment } from './payment/demo.js';
import { showRetries } from './retries/demo.js';
import { showSaga } from './saga/demo.js';
import { workflows } from './workflows.js';

interface Sample {
  name: string;
  show: (worker: Worker) => Promise<void>;
}

const SAMPLES: Sample[] = [
  { name: 'payment', show: showPayment },
  { name: 'retries', show: showRetries },
  { name: 'approval', show: showApproval },
  { name: 'saga', show: showSaga },
  { name: 'batch', show: showBatch },
];

function findSample(name: string): Sample {
  const found = SAMPLES.find((sample) => sample.name === name.trim());
  if (found) return found;
  const names = SAMPLES.map((sample) => sample.name).join(', ');
  throw new Error(`there is no sample "${name}": choose from ${names}`);
}

async function main(): Promise<void> {
  const { address, namespace, only, quiet } = parseArgs({
    options: {
      address: { type: 'string' },
      namespace: { type: 'string' },
      only: { type: 'string' },
      quiet: { type: 'boolean' },
    },
  }).values;
  const samples = only?.split(',').map(findSample) ?? SAMPLES;
  if (!quiet) journal.on('entry', (text) => console.log(`  ${text}`));

  // A new task queue keeps this worker away from the runs of other demos.
  const taskQueue = `steps-${randomUUID()}`;
  const worker = await serve({ address, namespace, taskQueue, workflows });
  try {
    for (const { name, show } of samples) {
      console.log(`\n== ${name}`);
      await show(worker);
    }
  } finally {
    await worker.stop();
  }
}

main().catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 1;
});
