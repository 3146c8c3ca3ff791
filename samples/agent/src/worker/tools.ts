/** What the model can do. The shop is made up, and its bank is a folder. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

interface Call {
  /** It is the same in each attempt of one call. */
  idempotencyKey: string;
  folder: string;
}

interface Tool {
  description: string;
  parameters: object;
  run(order: string, call: Call): Promise<string>;
}

const parameters = { type: 'object', properties: { order: { type: 'string', description: 'The number of the order' } }, required: ['order'] };

export const TOOLS: Record<string, Tool> = {
  look_up_order: {
    description: 'Says what an order contains, what it has cost, and whether it has arrived.',
    parameters,
    run: async (order) => `Order ${order} is a teapot for 24 euros, and it has arrived broken.`,
  },
  refund_order: {
    description: 'Pays the price of an order back. The system asks a person for approval.',
    parameters,
    // A worker may die after the refund and before it can say so. With the key, the next attempt does not pay again.
    async run(order, { idempotencyKey, folder }) {
      await mkdir(join(folder, 'refunds'), { recursive: true });
      await writeFile(join(folder, 'refunds', idempotencyKey), `order ${order}\n`);
      return `The 24 euros for order ${order} are on their way back.`;
    },
  },
};

/** A wrong call is no failure: another attempt would not help, but the model can correct itself. */
export async function runTool(name: string, input: string, call: Call): Promise<string> {
  if (!Object.hasOwn(TOOLS, name)) return `Error: there is no tool "${name}".`;
  const order = orderIn(input);
  return order ? TOOLS[name].run(order, call) : 'Error: the input must be JSON such as {"order": "42"}.';
}

function orderIn(input: string): string | undefined {
  try {
    const { order } = JSON.parse(input);
    return ['string', 'number'].includes(typeof order) ? String(order) : undefined;
  } catch {
    return undefined;
  }
}
