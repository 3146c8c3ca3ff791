// A payment: the handler fetches an order, charges, updates and mails. The mail fails once, and the order is still charged once.
import assert from 'node:assert/strict';
import { Queue, QueueEvents, Worker } from 'bullmq';
import { step } from 'steadfast-bullmq';

/** `shop` and `bank` stand for your database and your payment provider. */
export const paymentHandler = (shop, bank) => async (job) => {
  const order = await step(job, 'fetch', () => shop.order(job.data.id));
  const charge = await step(job, 'charge', ({ idempotencyKey }) => bank.charge(order, idempotencyKey));
  await step(job, 'update', () => shop.markPaid(order, charge));
  await step(job, 'mail', () => shop.mailReceipt(order));
  return charge;
};

export async function payment(say) {
  let [charges, mails] = [0, 0];
  const bank = { charge: (order, key) => (say(`charging ${order.cents} cents with the key ${key}`), `ch_${++charges}`) };
  const shop = {
    order: (id) => ({ id, cents: 4200 }),
    markPaid: (order, charge) => say(`order ${order.id} is paid with ${charge}`),
    mailReceipt() {
      if (++mails === 1) throw new Error('421 the mail server is busy');
    },
  };
  const [queue, events] = [new Queue('orders'), new QueueEvents('orders')];
  const job = await queue.add('pay', { id: 7 }, { attempts: 3 });
  const worker = new Worker('orders', paymentHandler(shop, bank), { connection: {} });
  worker.on('failed', (job, error) => say(`attempt ${job.attemptsMade}: ${error.message}`));
  assert.equal(await job.waitUntilFinished(events), 'ch_1');
  say(`the second attempt has only sent the mail, and there is ${charges} charge`);
  await Promise.all([worker.close(), events.close(), queue.close()]);
}
