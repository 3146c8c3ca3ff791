// This SDK on Temporal's own server, which has none of Steadfast's extensions.

import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { workflow } from '../../dist/index.js';
import { Stage, until } from '../stage.js';
import { workflows, wrap } from './cart.js';
import { startTemporal } from './temporal.js';

const LIMIT = { timeout: 120_000 };

describe("Temporal's server, with two workers", () => {
  let server;
  before(async () => (server = await startTemporal()), LIMIT);
  after(() => server?.kill());

  function play(name, test) {
    it(name, LIMIT, () => {
      const stage = new Stage(server);
      return test(stage).finally(() => stage.end());
    });
  }

  async function serveTwice(stage, workflows) {
    await stage.serve(undefined, { workflows });
    return stage.serve(undefined, { workflows });
  }

  play('handlers, queries, patches, children and continue-as-new work', async (stage) => {
    await serveTwice(stage, workflows);
    const handle = await stage.client.start('main', { id: stage.id });
    await handle.signal('address', 'Ada');
    await handle.signal('add', 2, 'books');
    assert.equal(await handle.query('item', 0), '2 books');
    await until(() => wrap(stage));
    assert.equal(await handle.result(), '2 books and a gift in paper to Ada');
    assert.deepEqual(stage.errors, []);
  });

  for (const [event, disturb] of [
    ['signal', (handle) => handle.signal('note')],
    ['cancellation', (handle) => handle.cancel()],
  ]) {
    play(`a last step runs once and counts, despite a ${event} during it`, async (stage) => {
      const pay = workflow('pay', (ctx) =>
        stage.step(ctx, 'charge', async () => {
          await disturb(stage.client.handle(ctx.workflowId));
          return 'paid';
        }),
      );
      const worker = await serveTwice(stage, [pay]);
      for (let round = 1; round <= 5; round++) {
        assert.equal(await worker.run(pay), 'paid');
        assert.equal(stage.ran.length, round);
      }
    });
  }
});
