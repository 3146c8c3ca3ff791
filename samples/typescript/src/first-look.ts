/**
 * Starts three workflows that do not end by themselves, for a first look at the web UI, and says what they show. A worker on
 * the task queue `samples` must run.
 *
 *   node dist/first-look.js [--address 127.0.0.1:7233] [--namespace default]
 */
import { parseArgs } from 'node:util';
import { Client, Connection } from '@temporalio/client';
import { channelArgs, withRetries } from './harness/connect';
import { paint, table } from './harness/printer';
import { invoice } from './invoice/workflow';
import { loanApproval } from './loan/workflow';
import { payment } from './payment/workflow';

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      address: { type: 'string', default: '127.0.0.1:7233' },
      namespace: { type: 'string', default: 'default' },
    },
  });
  const { address, namespace } = values;
  const connection = await withRetries(() => Connection.connect({ address, channelArgs, connectTimeout: '3s' }));
  const { workflow } = new Client({ connection, namespace });
  // Those of an earlier first look may still be open.
  const again = { workflowIdConflictPolicy: 'USE_EXISTING' } as const;

  await workflow.start(invoice, {
    ...again,
    workflowId: 'invoice-7',
    taskQueue: 'samples',
    args: ['invoice-7'],
  });
  await workflow.start(loanApproval, {
    ...again,
    workflowId: 'loan-7',
    taskQueue: 'samples',
    args: [{ applicant: 'Ada', cents: 2_500_000 }],
  });
  await workflow.start(payment, {
    ...again,
    workflowId: 'payment-7',
    // A typing error: no worker polls this task queue.
    taskQueue: 'smaples',
    args: [{ id: 'payment-7', cents: 4200 }],
  });
  await connection.close();

  const shown = [
    ['invoice-7', 'fails and is retried, until somebody puts paper into the printer'],
    ['loan-7', 'waits up to 14 days for the signal decide, with {"approved": true, "by": "me"}'],
    ['payment-7', 'does not begin: no worker polls its task queue'],
  ];
  console.log(table(shown.map(([id, text]) => [`  ${paint('bold', id)}`, text])));
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
