// A webhook. The receiver's answer decides whether the delivery is retried, and when.

import { type Context, NonRetryableError, workflow } from 'steadfast-workflows';
import { type Receiver, post } from './services.js';

export const webhook = workflow('webhook', deliver, { edition: 2 });

function deliver(ctx: Context<2>, receiver: Receiver): Promise<string> {
  return ctx.step(
    'deliver',
    async ({ attempt, signal }) => {
      const response = await post(receiver, { attempt, signal });
      if (!response.ok) throw errorFor(response);
      return `delivered in attempt ${attempt}`;
    },
    { timeout: '30s', retry: { attempts: 5, initialDelay: '200ms', factor: 2 } },
  );
}

function errorFor({ status, headers }: Response): Error {
  const message = `the receiver has answered ${status}`;
  if (status === 429) {
    return Object.assign(new Error(message), { retryAfter: headers.get('retry-after') });
  }
  return status >= 500 ? new Error(message) : new NonRetryableError(message);
}
