// An expense needs a decision within 14 days. While the run waits, it needs no worker.

import { workflow } from 'steadfast-workflows';
import { type Expense, notify, payOut } from './services.js';

export interface Decision {
  approved: boolean;
  by: string;
}

export const approval = workflow('approval', async (ctx, expense: Expense) => {
  await ctx.step('ask', () => notify(expense.manager, 'please decide'));
  let decision = await ctx.signal<Decision>('decide', { timeout: '7 days' });

  if (!decision) {
    // A decision that arrives during this step is kept for the next wait.
    await ctx.step('remind', () => notify(expense.manager, 'one week is left'));
    decision = await ctx.signal<Decision>('decide', { timeout: '7 days' });
  }

  if (decision?.approved) await ctx.step('pay out', () => payOut(expense));

  const outcome = describe(decision);
  await ctx.step('tell the employee', () => notify(expense.employee, outcome));
  return outcome;
});

function describe(decision: Decision | undefined): string {
  if (!decision) return 'expired';
  return `${decision.approved ? 'approved' : 'rejected'} by ${decision.by}`;
}
