import { type Worker, WorkflowFailedError } from 'steadfast-workflows';
import { webhook } from './workflow.js';

export async function showRetries(worker: Worker): Promise<void> {
  const outcome = await worker.run(webhook, { args: ['flaky'] });
  console.log(`To a flaky receiver, the webhook is ${outcome}.`);

  try {
    await worker.run(webhook, { args: ['gone'] });
  } catch (error) {
    if (!(error instanceof WorkflowFailedError)) throw error;
    console.log(`A receiver that is gone gets no retry: ${error.message}`);
  }
}
