// A payment. An outage of the provider is retried, but a declined card is an answer.

import { type Context, StepError, workflow } from 'steadfast-workflows';
import { CardError, type Order, askForAnotherCard, chargeCard, sendReceipt } from './services.js';

export const payment = workflow('payment', pay, { edition: 2 });

async function pay(ctx: Context<2>, order: Order): Promise<string> {
  try {
    // If the worker dies during the charge, the step runs again with the same key.
    const chargeId = await ctx.step(
      'charge',
      ({ idempotencyKey }) => chargeCard(order, idempotencyKey),
      { retry: { if: (error) => !(error instanceof CardError) } },
    );
    await ctx.step('send the receipt', () => sendReceipt(order, chargeId));
    return 'paid';
  } catch (error) {
    if (!isDeclined(error)) throw error;
    await ctx.step('ask for another card', () => askForAnotherCard(order));
    return 'declined';
  }
}

/** The cause comes from the history, so it has the error's code but not its class. */
function isDeclined(error: unknown): boolean {
  return error instanceof StepError && error.cause.code === 'card_declined';
}
