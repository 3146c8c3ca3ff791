// A user's typed program with the packed steadfast-workflows. The test also compiles it as CommonJS. Each `@ts-expect-error` must meet an error.

import { NonRetryableError, StepError, WorkflowFailedError, connect, defineQuery, defineSignal, serve, workflow } from 'steadfast-workflows';

const order = workflow('order', async (ctx, id: string, count: number) => {
  const price: number = await ctx.step('price', async ({ attempt }) => {
    if (attempt === 1) throw new Error('not yet');
    return 21 * count;
  }, { retry: { initialDelay: '1ms' } });
  await ctx.sleep(1);
  const approver = await ctx.signal<string>('approve');
  const label = await ctx.activity<string>('ship', [id]);
  return { price, note: `${label}, approved by ${approver}` };
});

const refund = workflow('refund', async (ctx) => {
  try {
    await ctx.step('refund', async () => Promise.reject(new NonRetryableError('too late')));
  } catch (error) {
    throw new Error(error instanceof StepError ? 'a step has failed' : 'another error', { cause: error });
  }
});

async function main() {
  const worker = await serve({ taskQueue: 'orders', workflows: [order, refund], activities: { ship: async (id: string) => `shipped ${id}` } });
  const client = connect({ taskQueue: 'orders' });
  const handle = await client.start(order, { args: ['7', 2] });
  await handle.signal('approve', 'Ada');
  const { price, note } = await handle.result();
  console.log(`${price.toFixed()}: ${note}`);
  await worker.run(refund).catch((error) => console.log(error instanceof WorkflowFailedError && error.message.includes('a step has failed')));
  client.close();
  await worker.stop();
}

export function fieldsOfCause({ cause } = new StepError('charge', 1, new Error('declined'))) {
  return [cause.declineCode, cause.cause?.code];
}

export function withUnsetOptions({ ADDRESS, KEY, QUEUE, ID } = process.env) {
  return connect({ address: ADDRESS, apiKey: KEY, taskQueue: QUEUE }).start(refund, { id: ID });
}

export async function mistakes(client: ReturnType<typeof connect>) {
  // @ts-expect-error An argument has the wrong type.
  await client.run(order, { args: [7, 2] });
  // @ts-expect-error An argument is missing.
  await client.start(order, { args: ['7'] });
  // @ts-expect-error All arguments are missing.
  await client.run(order, { id: 'order-7' });
  // @ts-expect-error So are the options.
  await client.run(order);
  // @ts-expect-error This workflow has no arguments.
  await client.run(refund, { args: ['7'] });
  // @ts-expect-error The result has no such field.
  console.log((await client.run(order, { args: ['7', 2] })).cost);
  // @ts-expect-error An option is misspelt.
  connect({ taskQueue: 'orders', adress: '127.0.0.1:7233' });
  return workflow('mistakes', async (ctx) => {
    // @ts-expect-error The step's result is a number.
    const text: string = await ctx.step('count', async () => 1);
    // @ts-expect-error In edition 1, a Date comes back as text.
    const date: Date = await ctx.step('date', () => new Date());
    await ctx.sleep(date);
    // @ts-expect-error After a timeout, there is no value.
    const approver: string = await ctx.signal<string>('approve', { timeout: '1d' });
    return text + approver;
  });
}

type OrderId = string & { readonly brand: 'OrderId' };
type Json = string | number | boolean | null | Json[] | { [key: string]: Json };
interface Tree { at: Date; children: Tree[] }

const pay = defineSignal<[amount: number]>('pay');
const leave = defineSignal('leave');
const balance = defineQuery<number, [currency: string]>('balance');

export const account = workflow('account', async (ctx, id: OrderId, json: Json, tree: Tree) => {
  const same: [OrderId, Json, Tree, Buffer] = await ctx.step('copy', (): [OrderId, Json, Tree, Buffer] => [id, json, tree, Buffer.from('')]);
  ctx.on(pay, (amount) => amount.toFixed());
  ctx.query(balance, (currency) => currency.length);
  // @ts-expect-error The answer has the wrong type.
  ctx.query(balance, (currency) => currency);
  const next = await ctx.select({ pay, leave });
  const amount: number = next.name === 'pay' ? next.value : await ctx.signal(pay);
  const winner: number | void = await ctx.race([() => ctx.step('count', () => amount), () => ctx.sleep(tree.at)]);
  return { winner, at: same[2].at };
}, { edition: 2 });

export async function typedMessages(client: ReturnType<typeof connect>, ...args: [OrderId, Json, Tree]) {
  const handle = await client.signalWithStart(account, { id: args[0], args, signal: pay, signalArgs: [5] });
  // @ts-expect-error The value has the wrong type.
  await handle.signal(pay, '5');
  // @ts-expect-error The argument is missing.
  await handle.query(balance);
  // @ts-expect-error The workflow needs arguments.
  await client.schedule(account, { id: 'nightly', cron: '@daily' });
  return (await handle.query(balance, 'EUR')) + (await handle.result()).at.getTime();
}

void main();
