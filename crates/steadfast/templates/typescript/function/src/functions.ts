import { inngest } from './client.js';

export const greet = inngest.createFunction(
  { id: 'greet', triggers: [{ event: 'user/arrived' }] },
  async ({ event, step }) => {
    const { name } = event.data;
    await step.run('hello', () => console.log(`Hello, ${name}!`));
    await step.sleep('pause', '5s');
    await step.run('goodbye', () => console.log(`Goodbye, ${name}!`));
    return `Greeted ${name}`;
  },
);
