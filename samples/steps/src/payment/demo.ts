import type { Worker } from 'steadfast-workflows';
import { payment } from './workflow.js';

export async function showPayment(worker: Worker): Promise<void> {
  const first = await worker.run(payment, { args: [{ id: 'a1', cents: 4200, card: 'valid' }] });
  console.log(`The first order is ${first}.`);

  const second = await worker.run(payment, { args: [{ id: 'a2', cents: 990, card: 'expired' }] });
  console.log(`The second order is ${second}.`);
}
