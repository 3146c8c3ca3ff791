'use strict';
// BullMQ for Node.js beside the Python tests: `peer.js URL QUEUE ROLE [JSON]`. It prints a line of JSON for each thing that it sees.
const { createRequire } = require('node:module');

const load = createRequire(require.resolve('../../bullmq/package.json'));
const { FlowProducer, Queue, QueueEvents, Worker, setDefaultBackendFactory } = load('bullmq');
const { steadfast } = load('./src');

const [url, name, role, json = '{}'] = process.argv.slice(2);
const options = { connection: {} };
const print = (value) => process.stdout.write(`${JSON.stringify(value)}\n`);
setDefaultBackendFactory(steadfast({ url }));
process.stdin.on('end', () => process.exit()).resume();

async function handle(job) {
  print(job.id);
  if (job.name === 'hang') await new Promise(() => undefined);
  if (job.name === 'heals' && job.attemptsMade === 0) throw new Error('not yet');
  return { by: 'node', data: job.data, children: Object.values(await job.getChildrenValues()) };
}

const roles = {
  work: (more) => new Worker(name, handle, { ...options, ...more }).on('error', () => undefined),
  async add(jobs) {
    const [queue, events] = [new Queue(name, options), new QueueEvents(name, options)];
    await events.waitUntilReady();
    const added = await queue.addBulk(jobs);
    print(await Promise.all(added.map((job) => job.waitUntilFinished(events).catch((error) => error.message))));
  },
  flow: async (flow) => print((await new FlowProducer(options).add(flow)).job.id),
  schedule: async (repeat) => print((await new Queue(name, options).upsertJobScheduler('of-node', repeat)).id),
};
roles[role](JSON.parse(json));
