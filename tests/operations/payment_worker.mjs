// Runs the payment handler of the sample, and notes each run of a step in a file that outlasts a kill.
//
//   node payment_worker.mjs URL HANDLER LEDGER
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker, setDefaultBackendFactory } from 'bullmq';
import { steadfast } from '../../clients/bullmq/src/index.js';

const [url, handler, ledger] = process.argv.slice(2);
setDefaultBackendFactory(steadfast({ url }));

async function ran(step, id, key) {
  appendFileSync(ledger, `${JSON.stringify({ step, id, key })}\n`);
  await sleep(Math.random() * 30);
}

const shop = {
  order: (id) => ran('fetch', id).then(() => ({ id })),
  markPaid: ({ id }) => ran('update', id),
  mailReceipt: ({ id }) => ran('mail', id),
};
const bank = { charge: ({ id }, key) => ran('charge', id, key).then(() => key) };
const { paymentHandler } = await import(handler);
const options = { connection: {}, concurrency: 10, lockDuration: 1000, stalledInterval: 200, maxStalledCount: 1000 };
new Worker('orders', paymentHandler(shop, bank), options).on('error', () => {});
