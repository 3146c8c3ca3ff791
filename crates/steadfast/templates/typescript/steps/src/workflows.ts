import { type Context, workflow } from 'steadfast-workflows';

export const greet = workflow('greet', helloAndGoodbye, { edition: 2 });

async function helloAndGoodbye(ctx: Context<2>, name: string, pauseMs: number): Promise<string> {
  await ctx.step('hello', async () => console.log(`Hello, ${name}!`));
  await ctx.sleep(pauseMs);
  await ctx.step('goodbye', async () => console.log(`Goodbye, ${name}!`));
  return `Greeted ${name}`;
}
