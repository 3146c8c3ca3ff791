// `replay` of steadfast-workflows/testing.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { historyFromJSON } from '@temporalio/common/lib/proto-utils';
import proto from '@temporalio/proto';
import { AlreadyStartedError, workflow } from '../dist/index.js';
import { replay, startTestServer } from '../dist/testing.js';
import { readHistory } from '../dist/testing/history.js';
import { history as historyMessage } from '../dist/wire/messages.js';

let stepsRun = 0;
const step = (ctx, name, value) =>
  ctx.step(name, () => {
    stepsRun++;
    return value;
  });

const nap = workflow('nap', (ctx) => ctx.sleep('1 day').then(() => 'awake'));

/** It fails unless each value comes back as it was. */
async function order(ctx, customer) {
  assert.deepEqual(customer, { name: 'Zoë', eventId: '7' });
  assert.equal(await step(ctx, 'find', null), null);
  assert.deepEqual(await step(ctx, 'read', Buffer.of(255)), Buffer.of(255));
  await step(ctx, 'log');
  const id = `nap of ${ctx.workflowId}`;
  const [first, twin] = await Promise.allSettled([ctx.child(nap, { id }), ctx.child(nap, { id })]);
  assert.equal(first.value, 'awake');
  assert.ok(twin.reason instanceof AlreadyStartedError);
  await ctx.sleep('1 day');
}

describe('replay', () => {
  const replayWith = (history, run) => replay(history, [workflow('order', run)]);
  const followedBy = (more) => (ctx, customer) => order(ctx, customer).then(() => more(ctx));
  let server, open, closed;

  before(async () => {
    server = await startTestServer();
    const worker = await server.serve({ workflows: [workflow('order', order), nap] });
    await worker.start('order', { id: 'order', args: [{ name: 'Zoë', eventId: '7' }] });
    await server.skip('1 day');
    open = await server.history('order');
    await server.skip('1 day');
    closed = await server.history('order');
    assert.equal(closed.events.at(-1).eventType, 'EVENT_TYPE_WORKFLOW_EXECUTION_COMPLETED');
  });
  after(() => server?.stop());

  it('takes each form of a history, and runs no step', async () => {
    const stepsBefore = stepsRun;
    const text = JSON.stringify(closed, null, 2).replaceAll('\n', '\r\n');
    const utf16 = Buffer.from(`\uFEFF${text}`, 'utf16le');
    const response = await fetch(`${server.url}/api/v1/namespaces/default/workflows/order/history`);
    const parsed = [open, closed, closed.events, closed.events.slice(0, 3), await response.json()];
    const texts = [text, `\uFEFF${text}`, utf16.toString()];
    const bytes = [new TextEncoder().encode(`\uFEFF${text}`), utf16, Buffer.from(utf16).swap16()];
    for (const history of [...parsed, ...texts, ...bytes]) await replayWith(history, order);
    assert.equal(stepsRun, stepsBefore);
  });

  it("rejects with the worker's error", async () => {
    const renamed = (ctx) => step(ctx, 'search');
    await assert.rejects(replayWith(open, renamed), /was step "find", and is now step "search"/);
    await assert.rejects(
      replayWith(open, async () => {}),
      { name: 'ChangedCode' },
    );
    await assert.rejects(replay(open, nap), /no workflow "order"/);
  });

  for (const [change, more] of Object.entries({
    'waits for step "mail"': (ctx) => step(ctx, 'mail'),
    'waits for step "unawaited"': (ctx) => void step(ctx, 'unawaited'),
    'waits for signal "go"': (ctx) => ctx.signal('go'),
    'ends with an error: sold out': () => Promise.reject(new Error('sold out')),
    'ends with continueAsNew': (ctx) => ctx.continueAsNew(),
  })) {
    it(`rejects only a closed history if the code now ${change}`, async () => {
      await replayWith(open, followedBy(more));
      await assert.rejects(replayWith(closed, followedBy(more)), new RegExp(`now ${change}`));
    });
  }

  it('accepts a new call under a patch', () =>
    replayWith(
      closed,
      followedBy((ctx) => ctx.patched('mail') && step(ctx, 'mail')),
    ));

  it('refuses what is not a whole history', async () => {
    for (const [history, error] of [
      ['order.json', /not JSON/],
      [undefined, /no list of events/],
      [Promise.resolve(closed), /await it/],
      [{ events: [] }, /does not begin/],
      [closed.events.toSpliced(2, 1), /lacks event 3/],
      [{ history: open, nextPageToken: 'AQ==' }, /all its pages/],
      [Buffer.from('["Zoë"]', 'utf16le').toString(), /pass the bytes/],
    ]) {
      await assert.rejects(replayWith(history, order), error);
    }
    await assert.rejects(replay(closed, [order]), /workflows must be/);
  });

  it('reads from JSON each field that a worker reads from the server', () => {
    const folder = new URL('recorded/', import.meta.url);
    const files = readdirSync(folder, { recursive: true }).filter((file) => file.endsWith('.json'));
    const recorded = files.map((file) => JSON.parse(readFileSync(new URL(file, folder))));
    for (const json of [closed, ...recorded]) {
      const bytes = proto.temporal.api.history.v1.History.encode(historyFromJSON(json)).finish();
      assertIncludes(readHistory(json), historyMessage.decode(Buffer.from(bytes)).events, '');
    }
  });
});

function assertIncludes(actual, expected, path) {
  // These enumerations only steer a worker's tasks.
  if (/(taskQueue\.kind|workflowTask\w+\.(cause|timeoutType))$/.test(path)) return;
  if (path.endsWith('Time')) return assert.ok(Math.abs(actual - expected) <= 1, path);
  if (typeof expected !== 'object' || Buffer.isBuffer(expected)) {
    return assert.deepEqual(actual, expected, path);
  }
  assert.ok(actual, path);
  for (const key of Object.keys(expected))
    assertIncludes(actual[key], expected[key], `${path}.${key}`);
}
