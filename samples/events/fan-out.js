// A fan-out: one run sends an event for each reader. Each mail has its own run and its own retries, and two go out at a time.
import { inngest, say } from './client.js';

export const newsletter = inngest.createFunction({ id: 'newsletter', triggers: [{ event: 'newsletter/published' }] }, async ({ step }) => {
  const readers = await step.run('load readers', () => ['ada', 'bob', 'cleo', 'dan']);
  const { ids } = await step.sendEvent(
    'one mail each',
    readers.map((reader) => ({ name: 'mail/requested', data: { reader } })),
  );
  return ids;
});

export const mail = inngest.createFunction(
  { id: 'mail', triggers: [{ event: 'mail/requested' }], concurrency: 2 },
  async ({ event, step, attempt }) => {
    const { reader } = event.data;
    await step.run('send', () => {
      if (reader === 'cleo' && attempt === 0) throw new Error('the mail server is busy');
      say(`Sent to ${reader}${attempt > 0 ? ', at the second attempt' : ''}.`);
    });
    return reader;
  },
);
