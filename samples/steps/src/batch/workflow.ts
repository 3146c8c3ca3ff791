// A newsletter goes out in pages, with a delay between them. An operator can pause, resume and
// cancel it, and ask how far it is.

import { type Duration, defineQuery, workflow } from 'steadfast-workflows';
import { sendPage } from './services.js';

export interface Mailing {
  pages: number;
  delay: Duration;
}

export interface Status {
  sent: number;
  isPaused: boolean;
}

export const statusQuery = defineQuery<Status>('status');

export const newsletter = workflow(
  'newsletter',
  async (ctx, mailing: Mailing, status: Status = { sent: 0, isPaused: false }) => {
    ctx.on('pause', () => (status.isPaused = true));
    ctx.on('resume', () => (status.isPaused = false));
    ctx.query(statusQuery, () => status);

    // A cancellation needs no code: it rejects whichever call the loop awaits.
    while (status.sent < mailing.pages) {
      // The next run has an empty history, so a mailing can have any size.
      if (ctx.shouldContinueAsNew) return ctx.continueAsNew(mailing, status);

      if (status.sent > 0) await ctx.sleep(mailing.delay);
      await ctx.until(() => !status.isPaused);

      const page = status.sent + 1;
      await ctx.step('send a page', () => sendPage(page));
      status.sent = page;
    }
    return status.sent;
  },
  { edition: 2 },
);
