import { type Worker, WorkflowFailedError } from 'steadfast-workflows';
import { bookTrip } from './workflow.js';

export async function showSaga(worker: Worker): Promise<void> {
  const outcome = await worker.run(bookTrip, { args: [{ id: 'rome' }] });
  console.log(`The trip to Rome is ${outcome}.`);

  try {
    await worker.run(bookTrip, { args: [{ id: 'oslo', soldOut: 'car' }] });
  } catch (error) {
    if (!(error instanceof WorkflowFailedError)) throw error;
    console.log(`The trip to Oslo is undone: ${error.message}`);
  }
}
