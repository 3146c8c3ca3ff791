import { workflow } from 'steadfast-workflows';

export const greet = workflow('greet', async (ctx, name: string, pauseMs: number) => {
  await ctx.step('hello', async () => console.log(`Hello, ${name}!`));
  await ctx.sleep(pauseMs);
  await ctx.step('goodbye', async () => console.log(`Goodbye, ${name}!`));
  return `Greeted ${name}`;
});
