// A BullMQ job or an Inngest function that streams with the official client: node writers.js job|function HTTP_ADDRESS. It prints the
// path of its stream, and waits for a line before it writes. The first attempt fails after its first message.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { DurableStream, IdempotentProducer } from '@durable-streams/client';

const [kind, address] = process.argv.slice(2);
const server = `http://${address}`;
const require = createRequire(import.meta.url);

/** Returns whether the attempt has succeeded. */
async function answer(owner, attempt, isFirst) {
  if (isFirst) {
    console.log(JSON.stringify(`${owner}/answer`));
    await once(process.stdin, 'data');
  }
  const stream = await DurableStream.create({ url: `${server}/streams/default/${owner}/answer`, contentType: 'application/json' });
  const producer = new IdempotentProducer(stream, 'model', { epoch: attempt });
  for (const word of isFirst ? ['wrong'] : ['right', 'answer']) producer.append(JSON.stringify(word));
  await producer.flush();
  return !isFirst;
}

if (kind === 'job') {
  const { Queue, Worker, setDefaultBackendFactory } = require('bullmq');
  setDefaultBackendFactory(require('../../clients/bullmq').steadfast({ url: server }));
  const work = async (job) => {
    if (!(await answer(`jobs/${job.queueName}/${job.id}`, job.attemptsStarted, job.attemptsStarted === 1))) throw new Error('overloaded');
  };
  new Worker('answers', work, { connection: {} });
  await new Queue('answers').add('ask', {}, { attempts: 2, removeOnComplete: true });
} else {
  const { Inngest, RetryAfterError } = require('inngest');
  const client = new Inngest({ id: 'chat', baseUrl: server, isDev: true, logger: { info() {}, warn() {}, error() {}, debug() {} } });
  const work = ({ step, runId, attempt }) =>
    step.run('answer', async () => {
      if (!(await answer(`function-runs/${runId}`, attempt + 1, attempt === 0))) throw new RetryAfterError('overloaded', '1s');
    });
  const functions = [client.createFunction({ id: 'answer', triggers: [{ event: 'ask' }] }, work)];
  const app = createServer(require('inngest/node').serve({ client, functions })).listen(0, '127.0.0.1');
  await once(app, 'listening');
  await fetch(`http://127.0.0.1:${app.address().port}/api/inngest`, { method: 'PUT' });
  await client.send({ name: 'ask', data: {} });
}
