import type { Worker } from 'steadfast-workflows';
import { approval, decide } from './workflow.js';

export async function showApproval(worker: Worker): Promise<void> {
  const expense = { employee: 'Ada', manager: 'Grace', cents: 25_000 };
  const run = await worker.start(approval, { args: [expense] });

  await run.signal(decide, { approved: true, by: 'Grace' });
  console.log(`The expense is ${await run.result()}.`);
}
