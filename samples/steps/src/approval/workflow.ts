// An expense needs a decision within 14 days. While the run waits, it needs no worker.

import { type Context, defineSignal, workflow } from 'steadfast-workflows';
import { type Expense, notify, payOut } from './services.js';

const DAY_MS = 24 * 60 * 60 * 1000;

export interface Decision {
  approved: boolean;
  by: string;
}

export const decide = defineSignal<[Decision]>('decide');

export const approval = workflow('approval', askAndPay, { edition: 2 });

async function askAndPay(ctx: Context<2>, expense: Expense): Promise<string> {
  const deadline = new Date(ctx.now() + 14 * DAY_MS);
  await ctx.step('ask', () => notify(expense.manager, 'please decide'));
  let decision = await ctx.signal(decide, { timeout: '7 days' });

  if (!decision) {
    // A decision that arrives during this step is kept for the next wait.
    await ctx.step('remind', () => notify(expense.manager, 'one week is left'));
    decision = await ctx.signal(decide, { timeout: deadline });
  }

  if (decision?.approved) await ctx.step('pay out', () => payOut(expense));

  const outcome = describe(decision);
  await ctx.step('tell the employee', () => notify(expense.employee, outcome));
  return outcome;
}

function describe(decision: Decision | undefined): string {
  if (!decision) return 'expired';
  return `${decision.approved ? 'approved' : 'rejected'} by ${decision.by}`;
}
