// Workflows that use handlers, a query, a patch, a child and continue-as-new.

import { workflow } from '../../dist/index.js';

const pack = workflow('pack', async (ctx, items) => {
  const wrapping = await ctx.signal('wrap');
  return ctx.step('pack', () => `${items.join(' and ')} in ${wrapping}`);
});

const cart = workflow('main', async (ctx, parcel) => {
  if (parcel) return `${parcel} to ${await ctx.signal('address')}`;

  const items = [];
  ctx.on('add', (count, item) => items.push(`${count} ${item}`));
  ctx.query('item', (index) => items[index]);
  await ctx.until(() => items.length > 0, { timeout: '1h' });

  if (ctx.patched('gift')) items.push('a gift');
  return ctx.continueAsNew(await ctx.child(pack, { id: `${ctx.workflowId}-pack`, args: [items] }));
});

export const workflows = [cart, pack];

/** Sends the signal for which the child waits. The result says whether the child exists yet. */
export async function wrap(stage) {
  try {
    await stage.client.handle(`${stage.id}-pack`).signal('wrap', 'paper');
    return true;
  } catch (error) {
    if (error.code !== 'NOT_FOUND') throw error;
    return false;
  }
}
