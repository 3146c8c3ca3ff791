// A flow with waits: it welcomes a new user, and reminds them only if they do not create a project in time.
import { inngest, say } from './client.js';

export const onboarding = inngest.createFunction(
  { id: 'onboarding', triggers: [{ event: 'user/signed-up' }], cancelOn: [{ event: 'user/deleted', match: 'data.user' }] },
  async ({ event, step }) => {
    const { name } = event.data;
    await step.run('welcome', () => say(`Welcome, ${name}!`));
    // In a real app, this is '3d'. A run that waits needs no process, and survives each restart.
    const project = await step.waitForEvent('first project', { event: 'project/created', match: 'data.user', timeout: '2s' });
    if (!project) {
      await step.run('remind', () => say(`${name}, do you need help?`));
      return 'reminded';
    }
    await step.run('congratulate', () => say(`Well done, ${name}: "${project.data.title}" is ready.`));
    return 'active';
  },
);
