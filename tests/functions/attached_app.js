// An app with deferred functions, scores, spans and durable endpoints: node attached_app.js PORT LOG. It appends to LOG a line of JSON for
// each thing that it does.
import { appendFileSync, existsSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { BasicTracerProvider } from '@opentelemetry/sdk-trace-base';
import { Inngest, NonRetriableError, step } from 'inngest';
import { createDefer, createScorer, InngestSpanProcessor, metadataMiddleware, scoreMiddleware } from 'inngest/experimental';
import { stream } from 'inngest/experimental/durable-endpoints';
import { endpointAdapter, serve, serveEndpoint } from 'inngest/node';

const [port, logFile] = process.argv.slice(2);
const log = (what, value = null) => (appendFileSync(logFile, `${JSON.stringify([what, value])}\n`), value);
const logger = { debug() {}, info() {}, warn() {}, error() {} };
const inngest = new Inngest({ id: 'shop', logger, endpointAdapter, middleware: [metadataMiddleware(), scoreMiddleware()] });

const spans = new InngestSpanProcessor(inngest);
trace.setGlobalTracerProvider(new BasicTracerProvider({ spanProcessors: [spans] }));
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
const tracer = trace.getTracer('shop');

const define = (id, handle) => inngest.createFunction({ id, retries: 0, triggers: [{ event: id }] }, handle);
const receipt = createDefer(inngest, { id: 'receipt' }, ({ event, parents }) => log('receipt', [event.data, parents[0].runId]));
const judge = createScorer(inngest, { id: 'judge' }, () => ({ name: 'helpful', value: true }));

const functions = [
  receipt,
  judge,
  define('order', async ({ event, defer }) => {
    defer('receipt', { function: receipt, data: { order: 7 } });
    const reminder = defer('reminder', { function: receipt, data: { order: 8 } });
    await step.waitForEvent('pay', { event: 'paid', timeout: '1h' });
    reminder.abort();
    if (event.data.fails) throw new Error('no stock');
  }),
  define('answer', async ({ defer, runId, step: tools }) => {
    await inngest.metadata.set({ customer: 7 });
    await step.run('ask', () => inngest.metadata.update({ model: 'small' }, 'llm'));
    await tools.score('rate', { runId, stepId: 'ask', name: 'length'.padEnd(128, '-'), value: 2 });
    await tools.score('rate-other', { runId: '01ARZ3NDEKTSV4RRFFQ69G5FAV', name: 'gone', value: 1 });
    defer('judge', { function: judge, data: {} });
  }),
  define('traced', async () => {
    await step.run('query', () =>
      tracer.startActiveSpan('transaction', (outer) => {
        tracer.startSpan('select', { attributes: { rows: 3, tables: ['a', 'b'] } }).setStatus({ code: 2, message: 'slow' }).end();
        outer.end();
      }),
    );
    await step.run('export', () => spans.forceFlush());
  }),
];

const endpoints = {
  async '/plain'() {
    await step.run('charge', () => log('step', 'charge'));
    await step.run('ship', () => log('step', 'ship'));
    return Response.json('shipped', { status: 201 });
  },
  async '/held'(query) {
    await step.run('charge', () => log('step', 'charge'));
    await step.run('hold', async () => {
      log('held');
      while (!existsSync(query.get('until'))) await sleep(20);
    });
    return 'shipped';
  },
  async '/waits'(query) {
    await Promise.all(['a', 'b'].map((name) => step.run(name, () => log('step', name))));
    const paid = await step.waitForEvent('pay', { event: 'paid', timeout: '1h' });
    if (query.has('fails')) throw new NonRetriableError('no stock');
    return { order: query.get('order'), paid: paid.data.amount };
  },
  async '/streams'() {
    await step.run('early', () => stream.push('early'));
    await step.waitForEvent('pay', { event: 'paid', timeout: '1h' });
    await step.run('late', () => Array.from({ length: 200 }, (_, n) => stream.push(n)).length);
    await step.waitForEvent('ship', { event: 'shipped', timeout: '1h' });
    return Response.json('done', { status: 202 });
  },
};

const serveFunctions = serve({ client: inngest, functions });
const serveEndpoints = serveEndpoint(
  inngest.endpoint((request) => {
    const { pathname, searchParams } = new URL(request.url);
    return endpoints[pathname](searchParams);
  }),
);
createServer((request, response) => (request.url.startsWith('/api/inngest') ? serveFunctions : serveEndpoints)(request, response)).listen(
  Number(port),
  '127.0.0.1',
  () => log('ready'),
);
