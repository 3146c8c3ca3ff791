'use strict';
// Producers and workers of BullMQ. It reads lines `ORDER SHAPE TEXT`, and prints `ORDER RESULT` when the server has recorded a job's end.
const { createRequire } = require('node:module');
const { resolve } = require('node:path');
const { createInterface } = require('node:readline');

const load = createRequire(resolve(__dirname, '../../clients/bullmq/package.json'));
const { FlowProducer, Queue, Worker, setDefaultBackendFactory } = load('bullmq');

setDefaultBackendFactory(load('./').steadfast({ url: `http://${process.argv[2]}` }));
const byAge = { age: Number(process.argv[3]) };
const complain = (error) => console.error(`jobs: ${error.message}`);

/** The queue and the options of each shape. A job's rule of removal applies to all of its queue, so each rule has its own. */
const shapes = {
  age: (order) => ['{age}', { jobId: order, removeOnComplete: byAge, deduplication: { id: order, ttl: 10_000 } }],
  count: (order) => ['{count}', { removeOnComplete: 50, priority: 1, deduplication: { id: order } }],
  gone: (order) => ['{gone}', { jobId: order, removeOnComplete: true }],
  delay: () => ['{age}', { removeOnComplete: byAge, delay: 1000 }],
  retry: () => ['{age}', { removeOnComplete: byAge, attempts: 2, backoff: 1000 }],
  fail: () => ['{age}', { removeOnFail: byAge }],
};

async function work(job) {
  if (job.name === 'age') await job.log('it runs');
  if (job.name === 'fail' || (job.name === 'retry' && job.attemptsMade === 0)) throw new Error(job.data.text);
  return job.data.text;
}

function serve(name, report) {
  const worker = new Worker(name, work, { connection: {}, concurrency: 10 }).on('error', complain);
  worker.on('completed', (job, result) => job.name !== 'child' && report(`${job.data.order} ${result}`));
  worker.on('failed', (job, error) => job.name === 'fail' && report(`${job.data.order} ${error.message}`));
  // A short stream of events is full, and so level, after a minute or two.
  const queue = new Queue(name, { connection: {}, streams: { events: { maxLen: 200 } } }).on('error', complain);
  return { queue, worker };
}

const queues = new Map(['{age}', '{count}', '{gone}'].map((name) => [name, serve(name, console.log).queue]));
const flows = new FlowProducer({ connection: {} }).on('error', complain);

/** Uses a queue for one job, and then removes it. */
async function visit(data) {
  let served;
  const line = await new Promise((report, fail) => {
    served = serve(`{${data.order}}`, report);
    served.queue.add('visitor', data).catch(fail);
  });
  await served.worker.close();
  await served.queue.obliterate();
  await served.queue.close();
  console.log(line);
}

function add(order, shape, text) {
  const data = { order, text };
  if (shape === 'visitor') return visit(data);
  if (shape === 'flow') {
    const children = [{ name: 'child', queueName: '{gone}', data, opts: { removeOnComplete: true } }];
    return flows.add({ name: shape, queueName: '{age}', data, opts: { removeOnComplete: byAge }, children });
  }
  const [name, options] = shapes[shape](order);
  return queues.get(name).add(shape, data, options);
}

queues.get('{gone}').upsertJobScheduler('soak', { every: 10_000 }, { name: 'child', opts: { removeOnComplete: true } }).catch(complain);
createInterface({ input: process.stdin })
  .on('line', (line) => add(...line.split(' ')).catch((error) => console.log(`${line.split(' ')[0]} ${error.message}`)))
  .on('close', () => process.exit());
