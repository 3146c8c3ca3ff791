// A workflow of Temporal's SDK and a function of Inngest's, with the handlers of the guide.

import './temporal-log.js';
import { createServer } from 'node:http';
import { log } from '@temporalio/activity';
import { NativeConnection, Worker } from '@temporalio/worker';
import { Inngest } from 'inngest';
import { serve } from 'inngest/node';
import { logger, middleware } from './inngest-log.js';

const inngest = new Inngest({ id: 'shop', logger, middleware });
const pay = inngest.createFunction({ id: 'pay', triggers: [{ event: 'paid' }] }, async (ctx) => {
  ctx.logger.info('before');
  await ctx.step.run('charge', () => ctx.logger.info('inside'));
  await ctx.step.sleep('rest', '1s');
  ctx.logger.info('after');
});
createServer(serve({ client: inngest, functions: [pay] })).listen(Number(process.env.PORT), '127.0.0.1');

const worker = await Worker.create({
  connection: await NativeConnection.connect({ address: process.env.TEMPORAL_ADDRESS }),
  taskQueue: 'shop',
  workflowsPath: `${import.meta.dirname}/workflows.js`,
  activities: { charge: async () => log.info('inside') },
  maxCachedWorkflows: 0,
});
await worker.run();
