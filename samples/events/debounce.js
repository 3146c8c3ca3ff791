// A debounce: however often a document changes, it is indexed once, when it has been quiet for a second.
import { inngest, say } from './client.js';

export const reindex = inngest.createFunction(
  { id: 'reindex', triggers: [{ event: 'document/changed' }], debounce: { key: 'event.data.document', period: '1s' } },
  async ({ event, step }) => {
    await step.run('index', () => say(`Indexed version ${event.data.version}.`));
    return event.data.version;
  },
);
