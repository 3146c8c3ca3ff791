'use strict';
// NestJS and bull-board run unchanged on BullMQ 5 and Bull.
const assert = require('node:assert/strict');
const { randomUUID } = require('node:crypto');
const { once } = require('node:events');
const { test } = require('node:test');
const { eventually, url } = require('../support');

require('../..').register({ url });
// The frameworks must find version 5 under its usual name.
const bullmq = require('bullmq5');
require.cache[require.resolve('bullmq')] = require.cache[require.resolve('bullmq5')];
require('reflect-metadata');
const { createBullBoard } = require('@bull-board/api');
const { BullAdapter } = require('@bull-board/api/bullAdapter');
const { BullMQAdapter } = require('@bull-board/api/bullMQAdapter');
const { ExpressAdapter } = require('@bull-board/express');
const { Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const Bull = require('bull');

const NO_REDIS = { path: '/nonexistent/redis' };

const decorate = ({ prototype }, name, decorator) => decorator(prototype, name, Object.getOwnPropertyDescriptor(prototype, name));

async function runsInNest(t, nest, options, Consumer) {
  const name = randomUUID();
  class App {}
  nest.Processor(name)(Consumer);
  Module({ imports: [nest.BullModule.forRoot(options), nest.BullModule.registerQueue({ name })], providers: [Consumer] })(App);
  const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false });
  t.after(() => app.close());
  const queue = app.get(nest.getQueueToken(name));
  await queue.add('double', { number: 21 });
  assert.equal(await eventually(() => app.get(Consumer).result, 'the result'), 42);
  return queue;
}

const consumer = (Base = Object) =>
  class extends Base {
    async process(job) {
      return 2 * job.data.number;
    }

    completed(_, result) {
      this.result = result;
    }
  };

test('@nestjs/bullmq', async (t) => {
  const nest = require('@nestjs/bullmq');
  const Consumer = consumer(nest.WorkerHost);
  decorate(Consumer, 'completed', nest.OnWorkerEvent('completed'));
  assert.ok((await runsInNest(t, nest, { connection: NO_REDIS }, Consumer)) instanceof bullmq.Queue);
});

test('@nestjs/bull', async (t) => {
  const nest = require('@nestjs/bull');
  const Consumer = consumer();
  decorate(Consumer, 'process', nest.Process('double'));
  decorate(Consumer, 'completed', nest.OnQueueCompleted());
  await runsInNest(t, nest, { redis: NO_REDIS }, Consumer);
});

for (const [Adapter, Queue] of [[BullMQAdapter, bullmq.Queue], [BullAdapter, Bull]]) {
  test(`bull-board shows and changes jobs with its ${Adapter.name}`, async (t) => {
    const queue = new Queue(randomUUID(), { connection: NO_REDIS, redis: NO_REDIS });
    const serverAdapter = new ExpressAdapter();
    createBullBoard({ queues: [new Adapter(queue)], serverAdapter });
    const server = serverAdapter.getRouter().listen(0, '127.0.0.1');
    t.after(() => Promise.all([server.close(), queue.close()]));
    await once(server, 'listening');
    async function api(method, path) {
      const response = await fetch(`http://127.0.0.1:${server.address().port}/api/${path}`, { method });
      const body = await response.text();
      assert.ok(response.ok, `${path}: ${body}`);
      return body && JSON.parse(body);
    }
    const shown = async () => (await api('GET', `queues?activeQueue=${queue.name}&status=latest`)).queues[0];

    const job = await queue.add('mail', { to: 'ada' }, { delay: 3_600_000 });
    await job.log('a line');
    assert.deepEqual((await shown()).jobs.map(({ data }) => data), [{ to: 'ada' }]);
    assert.deepEqual(await api('GET', `queues/${queue.name}/${job.id}/logs`), ['a line']);
    await api('GET', 'redis/stats');
    await api('PUT', `queues/${queue.name}/${job.id}/promote`);
    await api('PUT', `queues/${queue.name}/pause`);
    assert.equal((await shown()).counts.paused, 1);
    await api('PUT', `queues/${queue.name}/${job.id}/clean`);
    assert.deepEqual((await shown()).jobs, []);
  });
}
