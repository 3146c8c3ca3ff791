// Functions that are stuck, or only seem to be: node troubled_app.js APP PORT LOG. As in app.js, the port may be `connect`, and LOG gets a
// line for each thing that it does. Beside APP, the process serves the apps `removed` and `proxied`, each on the path of its name.
import { appendFileSync, existsSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Inngest, NonRetriableError, RetryAfterError } from 'inngest';
import { connect } from 'inngest/connect';
import { serve } from 'inngest/node';
import { WebSocket } from 'ws';

const [name, port, logFile] = process.argv.slice(2);
const log = (what, value = null) => (appendFileSync(logFile, `${JSON.stringify([what, value])}\n`), value);

/** An app, and a function that defines one of its functions. By default, the trigger is the event with the function's whole id. */
function app(id) {
  const [client, functions] = [new Inngest({ id }), []];
  const define = (own, options, handle) => {
    functions.push(client.createFunction({ id: own, triggers: [{ event: `${id}-${own}` }], ...options }, handle));
    return functions.at(-1);
  };
  return [{ client, functions }, define];
}

/** Fails so many times, and then asks for a pause that no test waits for. */
function fail(attempt, times, message) {
  throw attempt + 1 < times ? new Error(message) : new RetryAfterError(message, '1h');
}

const never = () => new Promise(() => {});
const invoking = (target) => ({ step }) => step.invoke('ask', { function: target, data: {} });
const [main, define] = app(name);
const plain = define('plain', {}, () => 'done');
define('serial', { concurrency: 1 }, ({ event, step }) => step.run('note', () => log('serial', event.data.n)));
define('order', { retries: 0 }, async ({ event, step }) => {
  const reserved = await step.run('reserve', () => log('reserve', Math.random()));
  await step.sleep('nap', '1ms');
  await step.run('charge', () => {
    log('charge');
    if (!existsSync(event.data.fixed)) throw new Error('the card was declined');
  });
  await step.run('ship', async () => {
    log('ship');
    while (!existsSync(event.data.shipped)) await sleep(20);
  });
  return reserved;
});

if (name === 'shop') {
  const sync = define('sync', { retries: 20 }, ({ event, step, attempt }) =>
    step.run('push', () => fail(attempt, 5, `CRM answered 401 for ${event.data.mail ?? 'nobody'}`)),
  );
  define('flaky', {}, ({ step, attempt }) => step.run('load', () => fail(attempt, 1, 'timeout')));
  define('body', { retries: 20 }, ({ attempt }) => fail(attempt, 5, 'config is undefined'));
  define('parallel', { retries: 20 }, ({ step, attempt }) =>
    Promise.all([step.sleep('nap', '1d'), step.run('left', () => 1), step.run('right', () => fail(attempt, 5, 'disk full'))]),
  );
  define('doomed', {}, ({ step }) => step.run('charge', () => Promise.reject(new NonRetriableError('no such account'))));
  define('slow', {}, ({ step }) => step.run('render', never));
  const sleeper = define('sleeper', {}, ({ step }) => step.sleep('a day', '1d'));
  define('payment', {}, ({ step }) => step.waitForEvent('paid', { event: 'paid', timeout: '1d', match: 'data.order' }));
  define('approval', {}, ({ step }) => step.waitForSignal('approved', { signal: 'boss', timeout: '1d', onConflict: 'fail' }));
  define('exclusive', { concurrency: [{ limit: 1, key: 'event.data.tenant' }] }, ({ step }) => step.run('export', () => (log('export'), never())));
  define('throttled', { throttle: { limit: 1, period: '1h' } }, () => 'done');
  const debounced = define('debounced', { debounce: { period: '1h' } }, () => 'done');
  define('batched', { batchEvents: { maxSize: 100, timeout: '60s' } }, () => 'done');
  define('rated', { rateLimit: { limit: 1, period: '1h' } }, () => 'done');
  define('single', { singleton: { mode: 'skip' } }, ({ step }) => step.sleep('a day', '1d'));
  define('picky', { triggers: [{ event: 'shop-picky', if: 'event.data.total > 100' }] }, () => 'done');
  define('idle', {}, () => 'done');
  define('nightly', { triggers: [{ cron: '0 3 1 1 *' }] }, () => 'done');
  define('grandparent', {}, invoking(define('parent', {}, invoking(sync))));
  define('patient', {}, invoking(sleeper));
  define('behind-pause', {}, invoking(plain));
  define('behind-debounce', {}, invoking(debounced));
}

if (name === 'bank') {
  const charge = define('charge', { retries: 0 }, ({ event }) => {
    if (!existsSync(event.data.fixed)) throw new Error('the bank is down');
    return 'paid';
  });
  const charging = ({ event, step }) => step.invoke('charge', { function: charge, data: { fixed: event.data.fixed } });
  const checkout = define('checkout', { retries: 0 }, async (call) => [await call.step.run('pack', () => 'packed'), await charging(call)]);
  define('basket', { retries: 0 }, ({ event, step }) => step.invoke('checkout', { function: checkout, data: event.data }));
  define('hasty', { retries: 0 }, ({ event, step }) => step.invoke('charge', { function: charge, data: event.data, timeout: '1s' }));
  define('gift', { retries: 0 }, async (call) => {
    await call.step.run('wrap', () => Promise.reject(new Error('no paper'))).catch(() => {});
    await call.step.run('pay', () => log('pay'));
    await call.step.run('post', async () => {
      while (existsSync(`${call.event.data.fixed}.slow`)) await sleep(20);
      if (!existsSync(call.event.data.fixed)) throw new Error('the post is closed');
    });
  });
  define('watched', { retries: 0 }, async (call) => [await call.step.run('pack', () => 'packed'), await charging(call)]);
  define('unpack', { triggers: [{ event: 'inngest/function.failed', if: 'event.data.function_id == "bank-watched"' }] }, () => 'unpacked');
  define('lenient', { retries: 0 }, (call) => charging(call).catch(() => 'later'));
}

const [removed, defineRemoved] = app('removed');
defineRemoved('sleeper', {}, ({ step }) => step.sleep('a day', '1d'));
const [proxied, defineProxied] = app('proxied');
defineProxied('plain', {}, () => 'done');

if (port === 'connect') {
  globalThis.WebSocket ??= WebSocket;
  await connect({ apps: [main], instanceId: `worker-${process.pid}`, isolateExecution: false });
  log('ready');
} else {
  const handlers = { '/api/inngest': serve(main), '/removed': serve(removed), '/proxied': serve(proxied) };
  createServer((request, response) => {
    const path = request.url.split('?')[0];
    if (path === '/proxied' && request.method === 'POST') response.writeHead(502, { 'retry-after': '3600' }).end('Bad Gateway');
    else handlers[path](request, response);
  }).listen(Number(port), '127.0.0.1', () => log('ready'));
}
