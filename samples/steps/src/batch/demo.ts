import { once } from 'node:events';
import { type Worker, WorkflowFailedError } from 'steadfast-workflows';
import { journal } from '../journal.js';
import { newsletter, statusQuery } from './workflow.js';

export async function showBatch(worker: Worker): Promise<void> {
  const run = await worker.start(newsletter, { args: [{ pages: 10_000, delay: '100ms' }] });
  await nextPage();

  await run.signal('pause');
  console.log('Paused:', await run.query(statusQuery));

  await run.signal('resume');
  await nextPage();
  console.log('Resumed:', await run.query(statusQuery));

  await run.cancel();
  try {
    await run.result();
  } catch (error) {
    if (!(error instanceof WorkflowFailedError)) throw error;
    const { sent } = await run.query(statusQuery);
    console.log(`The mailing is ${error.status} after ${sent} pages.`);
  }
}

async function nextPage(): Promise<void> {
  await once(journal, 'entry');
}
