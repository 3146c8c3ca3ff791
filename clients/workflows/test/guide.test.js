// The examples of the guide, as they stand in its text.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { isMistake, workflow } from '../dist/index.js';
import { replay } from '../dist/testing.js';
import { raise, suiteIn, until, untilAborted } from './support.js';

const GUIDE = readFileSync(new URL('../../../docs/guides/small-sdk.md', import.meta.url), 'utf8');
const EXAMPLES = Array.from(GUIDE.matchAll(/^```js\n(.*?)^```/gms), ([, code]) => code);
const AsyncFunction = (async () => {}).constructor;

/** Runs the first example that has this text, and returns its workflows. */
async function example(text, globals, edit = (code) => code) {
  const code = EXAMPLES.find((it) => it.includes(text));
  assert.ok(code, `the guide has no example with ${text}`);
  const workflows = [];
  const define = (...args) => {
    workflows.push(workflow(...args));
    return workflows.at(-1);
  };
  const body = edit(code).replace(/^import .*/gm, '');
  await AsyncFunction('workflow', ...Object.keys(globals), body)(define, ...Object.values(globals));
  return workflows;
}

async function start(stage, name, args, globals) {
  const workflows = await example(`workflow('${name}'`, globals);
  const worker = await stage.serve(undefined, { workflows });
  return worker.start(name, { id: stage.id, args });
}

suiteIn([2], 'the guide', (it) => {
  it('the first program charges once, although it runs twice', async (stage) => {
    const lines = [];
    const log = async (line) => {
      lines.push(line);
      if (line.startsWith('Charging')) await stage.client.handle('order-7').signal('approve', true);
    };
    const globals = { serve: (options) => stage.serve(undefined, options), console: { log } };
    await example("workflow('order'", globals);
    await example("workflow('order'", globals);
    assert.deepEqual(lines, ['Charging order 7', 'Shipped order 7', 'Shipped order 7']);
  });

  it('a declined card is not retried', async (stage) => {
    const charge = () => raise(Object.assign(new Error('no'), { code: 'card_declined' }));
    const run = await start(stage, 'pay', ['7'], { charge });
    assert.equal(await run.result(), 'declined');
    assert.deepEqual(await stage.outcomes(), ['charge 1 failed']);
  });

  it('an album resizes each file', async (stage) => {
    const run = await start(stage, 'album', [['a', 'b']], { resize: (file) => `small ${file}` });
    assert.deepEqual(await run.result(), ['small a', 'small b']);
  });

  it('a quote gives up at its deadline', async (stage) => {
    const askSupplier = (id, signal) => untilAborted({ signal });
    const run = await start(stage, 'quote', ['7', new Date(Date.now() + 100)], { askSupplier });
    assert.equal(await run.result(), 'no offer');
  });

  it('a billing is started later, and gets a schedule', async (stage) => {
    await example('client.schedule(', { client: stage.client });
    const url = `${stage.server.url}/api/v1/namespaces/default/schedules/monthly-billing`;
    await until(async () => (await (await fetch(url)).json()).info.futureActionTimes.length > 0);
  });

  it('a cart takes signals and a query', async (stage) => {
    const workflows = await example("workflow('cart'", { ship: (...args) => args });
    await stage.serve(undefined, { workflows });
    const lines = [];
    const log = (line) => lines.push(line);
    await example("start('cart'", { connect: () => stage.client, console: { log } });
    const items = [{ name: 'book', count: 2 }];
    assert.deepEqual(lines, [items, 'running']);
    assert.deepEqual(await stage.client.handle('cart-7').result(), [items, '1 Main Street']);
  });

  it('a cancelled trip is released', async (stage) => {
    const calls = [];
    const note = (what) => calls.push(what);
    const run = await start(stage, 'trip', ['all'], { book: note, releaseAll: note, isMistake });
    await stage.idle();
    await run.cancel();
    await assert.rejects(run.result(), { status: 'cancelled' });
    assert.deepEqual(calls, ['flight', 'hotel', 'all']);
  });

  for (const options of ['{ retry: { maximumAttempts: 3 } }', '{ timeout: id.hotel.timeout }']) {
    it(`a trip with the mistake ${options} keeps its flight, and goes on after a fix`, async (stage) => {
      const calls = [];
      const note = (what) => calls.push(what);
      const globals = { book: note, releaseAll: note, isMistake };
      const spoil = (code) => code.replace("book('hotel', id, signal)", `$&, ${options}`);
      const broken = await stage.serve(undefined, {
        workflows: await example("workflow('trip'", globals, spoil),
      });
      const run = await broken.start('trip', { id: stage.id, args: ['all'] });
      await assert.rejects(run.result(), { name: 'WorkflowStuckError' });
      await broken.stop();
      assert.deepEqual(calls, ['flight']);

      await stage.client.handle(stage.id).signal('confirm');
      await stage.serve(undefined, { workflows: await example("workflow('trip'", globals) });
      await stage.event('workflowExecutionCompleted');
      assert.deepEqual(calls, ['flight', 'hotel']);
    });
  }

  it('a billing returns the customers whose children have failed', async (stage) => {
    const sendInvoice = (customer) => customer === 'Bob' && raise({ nonRetryable: true });
    const run = await start(stage, 'billing', [['Ada', 'Bob']], { sendInvoice });
    assert.deepEqual(await run.result(), ['Bob']);
  });

  it('a reply is in its stream', async (stage) => {
    const run = await start(stage, 'reply', ['?'], { askModel: () => ['Hel', 'lo'] });
    await run.result();
    const url = `${stage.server.url}/streams/default/workflows/${stage.id}/answer`;
    assert.deepEqual(await (await fetch(url)).json(), [{ text: 'Hel' }, { text: 'lo' }]);
  });

  it('the condition of a patch can be removed', async (stage) => {
    const run = await start(stage, 'delivery', ['7'], { checkStock: String, ship: String });
    await run.signal('approve');
    await run.result();
    const withoutPatch = workflow('delivery', async (ctx) => {
      await ctx.step('check stock', String);
      await ctx.signal('approve');
      return ctx.step('ship', String);
    });
    await replay({ events: await stage.history() }, [withoutPatch]);
  });
});
