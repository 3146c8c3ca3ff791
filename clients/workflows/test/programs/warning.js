// Runs leave warnings, and then the application writes to stderr itself. The argument is the task
// queue. It begins when its input ends.

import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { serve, workflow } from 'steadfast-workflows';

await once(process.stdin.resume(), 'end');
const noisy = workflow('noisy', async (ctx) => {
  void Promise.reject(new Error('nothing awaits this'));
  await ctx.sleep(1);
});
const worker = await serve({ taskQueue: process.argv[2], workflows: [noisy] });
for (let count = 0; count < 3; count++) await worker.run(noisy);
await worker.stop();
await setImmediate();

console.error('the console ignores its first failure');
await setImmediate();
console.log('survived');

process.once('uncaughtException', (error) => console.log(`heard: ${error.code}`));
process.stderr.write('of the application');
