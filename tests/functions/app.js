// The app of the tests: node app.js SDK PORT LOG. SDK is `inngest` or `inngest3`. With the port `connect`, it is a worker that connects
// to the server. It appends to LOG a line of JSON for each thing that it does.
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { WebSocket } from 'ws';
import { listen } from './listen.js';

const [sdk, port, logFile] = process.argv.slice(2);
const { Inngest, NonRetriableError } = await import(sdk);
const inngest = new Inngest({ id: 'shop' });
const log = (what, value = null) => (appendFileSync(logFile, `${JSON.stringify([what, value])}\n`), value);

const functions = [];
/** Its trigger is the event that has its id as the name. */
function define(id, options, handle) {
  const made =
    sdk === 'inngest3'
      ? inngest.createFunction({ id, ...options }, { event: id }, handle)
      : inngest.createFunction({ id, ...options, triggers: [{ event: id }] }, handle);
  functions.push(made);
  return made;
}

const double = define('double', {}, ({ event }) => event.data.n * 2);

define('tour', {}, async ({ event, step, attempt }) => {
  const first = await step.run('first', () => log('first', event.data));
  await step.sleep('nap', '1s');
  const paid = await step.waitForEvent('payment', { event: 'paid', timeout: '1h', if: 'async.data.order == event.data.order' });
  const both = await Promise.all(['left', 'right'].map((side) => step.run(side, () => log(side, side))));
  const flaky = await step.run('flaky', () => {
    if (log('flaky', attempt) === 0) throw new Error('not yet');
    return attempt;
  });
  const doubled = await step.invoke('double', { function: double, data: { n: 21 } });
  await step.sendEvent('tell', { name: 'toured', data: {} });
  return { first, paid: paid.data, both, flaky, doubled };
});

define('doomed', { onFailure: ({ error }) => log('onFailure', error.message) }, ({ step }) =>
  step.run('charge', () => {
    throw new NonRetriableError('no such account');
  }),
);

define('reminder', { cancelOn: [{ event: 'paid', match: 'data.order' }] }, ({ step }) => step.sleep('a day', '1d'));

define('count', {}, async ({ event, step }) => {
  const seen = [];
  for (let n = 0; n < event.data.steps; n++) {
    seen.push(await step.run(`step-${n}`, () => sleep(20).then(() => log('count', [event.data.run, n])[1])));
  }
  return seen;
});

define('limited', { concurrency: [{ limit: 2, key: 'event.data.tenant' }] }, ({ event, step }) =>
  step.run('work', async () => {
    log('enter', event.data.tenant);
    while (event.data.until && !existsSync(event.data.until)) await sleep(20);
    await sleep(event.data.ms);
    log('leave', event.data.tenant);
  }),
);

define('held', {}, ({ event, step }) =>
  step.run('hold', async () => {
    log('held');
    while (!existsSync(event.data.until)) await sleep(20);
  }),
);

define('wait', {}, async ({ step }) => {
  const paid = await step.waitForEvent('payment', { event: 'paid', timeout: '1h', match: 'data.order' });
  return paid.data;
});

define('signal', {}, ({ event, step }) => step.waitForSignal('approval', { signal: event.data.signal, timeout: '1h', onConflict: 'fail' }));

define('fetch', {}, async ({ event, step }) => {
  const response = await step.fetch(event.data.url, { method: 'POST', body: 'ping', headers: { 'x-asked': 'yes', ...event.data.headers } });
  return [response.status, response.headers.get('x-answered'), await response.text()];
});

define('large', {}, async ({ step }) => {
  let size = 0;
  for (const part of ['a', 'b', 'c']) {
    size += (await step.run(part, () => part.repeat(2 << 20))).length;
    await step.sleep(`after ${part}`, '1ms');
  }
  return size;
});

define('loop', {}, ({ step }) => step.sendEvent('again', { name: 'loop', data: {} }));

if (sdk === 'inngest') {
  const { realtime, staticSchema } = await import('inngest');
  const news = realtime.channel({ name: 'news', topics: { status: { schema: staticSchema() } } });
  define('publish', {}, async ({ step }) => {
    globalThis.WebSocket ??= WebSocket;
    const messages = await inngest.realtime.subscribe({ channel: news, topics: ['status'] });
    await inngest.realtime.publish(news.status, { shipped: true });
    const { value } = await messages.getReader().read();
    return [value.channel, value.topic, value.data];
  });
}

if (port === 'connect') {
  globalThis.WebSocket ??= WebSocket;
  const { connect } = await import(`${sdk}/connect`);
  await connect({ apps: [{ client: inngest, functions }], instanceId: `worker-${process.pid}`, isolateExecution: false, maxWorkerConcurrency: 5 });
  log('ready');
} else {
  const { serve } = await import(`${sdk}/node`);
  await listen(Number(port), serve({ client: inngest, functions }));
  log('ready');
}
