import assert from 'node:assert/strict';
import { gate, raise, suite, until } from './support.js';

/** What a reader shows that drops a producer's messages at its retry. */
async function shown(stage, name = 'answer') {
  const url = `${stage.server.url}/streams/default/workflows/${stage.id}/${name}?view=entries`;
  const response = await fetch(url);
  let entries = [];
  for (const entry of response.ok ? await response.json() : []) {
    if (entry.retry) entries = entries.filter(({ producer }) => producer !== entry.producer);
    else entries.push(entry);
  }
  return entries.map(({ data }) => data);
}

const untilShown = (stage, count) => until(async () => (await shown(stage)).length === count);

suite(
  'streams',
  (it) => {
    it('values are batched, in order, and on disk before the next step', async (stage) => {
      const numbers = [...Array(5100).keys()];
      const code = async (ctx) => {
        await ctx.step('write', ({ stream }) => {
          for (const number of numbers) stream('answer').write(number);
          stream('log').write(['é', { id: 1n }]);
        });
        return ctx.step('read', () => Promise.all([shown(stage), shown(stage, 'log')]));
      };
      assert.deepEqual(await stage.run(code), [numbers, [['é', { id: '1' }]]]);
    });

    it('a retry replaces the values of its own step, also after continue-as-new', async (stage) => {
      const code = async (ctx, round = 1) => {
        await ctx.step('greet', ({ stream }) => stream('answer').write('hello'));
        const body = ({ stream, attempt }) => {
          stream('answer').write(`${round}.${attempt}`);
          if (attempt === 1) raise(new Error('cut off'));
        };
        await ctx.step('answer', body, { retry: { initialDelay: 1 } });
        if (round === 1) return ctx.continueAsNew(2);
      };
      await stage.run(code);
      assert.deepEqual(await shown(stage), ['hello', '1.2', 'hello', '2.2']);
    });

    it('so does an attempt that another worker repeats with the same number', async (stage) => {
      const writing = (words, end) => (ctx) =>
        ctx.step('answer', async ({ stream, attempt }) => {
          words.forEach(stream('answer').write);
          await end;
          return attempt;
        });
      await stage.start(writing(['a', 'b'], gate()));
      await untilShown(stage, 2);
      await stage.worker.stop({ grace: 0 });
      await stage.serve(writing(['a', 'c', 'd']));
      assert.equal(await stage.client.handle(stage.id).result(), 1);
      assert.deepEqual(await shown(stage), ['a', 'c', 'd']);
    });

    it('so does a retry that writes nothing', async (stage) => {
      const body = ({ stream, attempt }) => {
        if (attempt > 1) return;
        stream('answer').write('half');
        raise(new Error('cut off'));
      };
      await stage.run(async (ctx) => {
        await ctx.step('greet', ({ stream }) => stream('answer').write('hello'));
        await ctx.step('answer', body, { retry: { initialDelay: 1 } });
      });
      assert.deepEqual([await shown(stage), stage.errors], [['hello'], []]);
    });

    it('so does the step of a run that was reset', async (stage) => {
      const body = ({ stream }) => stream('answer').write(stage.ran.length);
      await stage.run((ctx) => stage.step(ctx, 'answer', body));
      await stage.http('/reset', {
        reason: 'a test',
        workflowTaskFinishEventId: 4,
        requestId: stage.id,
      });
      await stage.client.handle(stage.id).result();
      assert.deepEqual(await shown(stage), [2]);
    });

    it('an append whose answer is lost is stored once', async (stage) => {
      const proxy = await stage.proxy();
      const body = async ({ stream }) => {
        const { write } = stream('answer');
        write('a');
        await untilShown(stage, 1);
        // This answer follows that to the append.
        await stage.worker.handle(stage.id).status();
        proxy.holdAnswers();
        write('b');
        await untilShown(stage, 2);
        proxy.cut();
        write('c');
      };
      await stage.run((ctx) => stage.step(ctx, 'answer', body), {}, { address: proxy.address });
      assert.deepEqual([await shown(stage), stage.ran], [['a', 'b', 'c'], ['answer']]);
    });

    for (const [title, values, reason] of [
      ['that is too large', ['x'.repeat(400_000)], /streams.maxAppendSize/],
      ['for a full stream', Array(3).fill('x'.repeat(200_000)), /is full/],
      ['that is no data', [Promise.resolve()], /of the class Promise/],
    ]) {
      it(`a value ${title} fails the step without a retry`, async (stage) => {
        const body = ({ stream }) => values.forEach(stream('answer').write);
        const { cause } = await stage
          .run((ctx) => ctx.step('answer', body))
          .catch((error) => error);
        assert.deepEqual([cause.attempts, cause.cause.name], [1, 'StreamError']);
        assert.match(cause.message, reason);
      });
    }

    it('a write after the end of the attempt throws', async (stage) => {
      let writer;
      await stage.run((ctx) =>
        ctx.step('answer', ({ stream }) => void (writer = stream('answer'))),
      );
      assert.throws(() => writer.write('late'), /after its attempt's end/);
    });
  },
  { 'streams.maxAppends': 20, 'streams.maxAppendSize': 300_000, 'streams.maxSize': 500_000 },
);
