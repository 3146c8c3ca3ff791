import assert from 'node:assert/strict';
import { Agent } from 'node:http';
import { inspect } from 'node:util';
import { runInNewContext } from 'node:vm';
import { raise, suite } from './support.js';

const LIMIT = 100_000;

/** A step's result as the first run sees it, as a replay does, and as the run's caller does. */
async function viewsOf(stage, value) {
  const views = [];
  const code = async (ctx) => {
    const result = await stage.step(ctx, 'work', () => value);
    views.push(result);
    await ctx.signal('go');
    return result;
  };
  await stage.start(code);
  await stage.idle();
  await stage.worker.stop();
  const handle = (await stage.serve(code)).handle(stage.id);
  await handle.signal('go');
  const returned = await handle.result();
  assert.deepEqual(stage.ran, ['work']);
  return [views[0], views[1], returned];
}

const assertLost = (use, message) => assert.throws(use, { name: 'PayloadError', message });

suite('values', (it) => {
  it('arguments and results have been through JSON, also in the first run', async (stage) => {
    const bytes = Buffer.from([0, 255, 128]);
    const given = [
      undefined,
      null,
      false,
      0,
      '',
      'é😀\ud800',
      new Date(0),
      new Uint8Array(bytes),
      { a: undefined, b: [1.5] },
      new (class {
        x = 1;
      })(),
      new URL('http://a/'),
    ];
    const stored = [
      undefined,
      null,
      false,
      0,
      '',
      'é😀\ud800',
      '1970-01-01T00:00:00.000Z',
      bytes,
      { b: [1.5] },
      { x: 1 },
      'http://a/',
    ];
    const seen = [];
    const code = async (ctx, ...args) => {
      seen.push(
        args,
        await Promise.all(given.map((value, index) => ctx.step(`value ${index}`, () => value))),
      );
      await ctx.sleep(1);
      return bytes;
    };
    assert.deepEqual(await stage.run(code, { args: given }), bytes);
    assert.deepEqual(seen, Array(Math.max(seen.length, 2)).fill(stored));
  });

  it('what JSON lacks comes back as it was', async (stage) => {
    const value = {
      id: 2n ** 70n,
      numbers: [NaN, -Infinity],
      file: Buffer.from([0, 255]),
      buffer: new Uint8Array([1, 2]).buffer,
      vectors: [new Float32Array([0.5, Infinity]), new BigInt64Array([-1n])],
      byId: new Map([[1n, new Set(['a', { ['__proto__']: 2n }])]]),
      error: Object.assign(new Error('late', { cause: new Error('slow') }), { code: 7 }),
    };
    for (const view of await viewsOf(stage, value)) {
      assert.deepEqual(view, value);
      assert.equal(view.error.stack, value.error.stack);
    }
  });

  it('so do the values of another realm', async (stage) => {
    const source = '({ at: new Date(0), bytes: new Uint8Array(1), tags: new Set([{}]) })';
    const at = '1970-01-01T00:00:00.000Z';
    for (const view of await viewsOf(stage, runInNewContext(source)))
      assert.deepEqual(view, { at, bytes: Buffer.alloc(1), tags: new Set([{}]) });
  });

  it('objects that all refer to each other are stored once', async (stage) => {
    const nodes = Array.from({ length: 20 }, () => ({}));
    for (const node of nodes) node.peers = new Map(nodes.entries());
    for (const view of await viewsOf(stage, nodes)) assert.equal(view[3].peers.get(19), view[19]);
  });

  it('a part that cannot be stored throws only where it is used', async (stage) => {
    const value = {
      query: { rowCount: 1, getTypeParser() {} },
      late: [Promise.resolve()],
      kind: Symbol('paid'),
      due: new Date(NaN),
      get broken() {
        return raise(new Error('closed'));
      },
    };
    const views = await viewsOf(stage, value);
    assertLost(() => views[1].query.getTypeParser(), /step "work" .* "query.getTypeParser" is a f/);
    for (const view of views) {
      assert.deepEqual(view.query, { rowCount: 1 });
      assertLost(() => view.late[0].id, /"late.0" is of the class Promise/);
      assertLost(() => `${view.late[0]}`, /"late.0"/);
      assertLost(() => view.kind, /"kind" is a symbol/);
      assertLost(() => view.due, /"due" is an invalid Date/);
      assertLost(() => view.broken, /"broken" is unreadable \(Error: closed\)/);
      assert.match(inspect(view), /not stored: it is of the class Promise/);
    }
  });

  it('a Response keeps its status', async (stage) => {
    for (const view of await viewsOf(stage, new Response('body', { status: 201 }))) {
      assert.deepEqual([view.ok, view.status], [true, 201]);
      assertLost(() => view.json(), /it is of the class Response/);
      assert.match(JSON.stringify(view), /not stored/);
    }
  });

  it('a response like that of axios keeps its data, and no credentials', async (stage) => {
    const config = { transformRequest: [() => {}], headers: { authorization: 'a key' } };
    const response = { data: { id: 1 }, config, request: { agent: new Agent({ key: 'a key' }) } };
    response.request.response = response;
    for (const view of await viewsOf(stage, response)) {
      assert.deepEqual({ ...view }.data, { id: 1 });
      assertLost(() => view.config.headers, /"config" is the configuration of a request/);
      assertLost(() => view.request.agent.options, /"request.agent" is of the class Agent/);
    }
  });

  it("a library's object that is too large does not fail its step", async (stage) => {
    for (const view of await viewsOf(stage, { rows: ['x'.repeat(2 << 20)], parse() {} }))
      assertLost(() => view.rows, /it is too large/);
  });

  it('annotations that lead out of their value are refused', async (stage) => {
    const handle = await stage.start((ctx) => ctx.signal('go').catch((error) => error.message));
    const annotations = JSON.stringify([[['__proto__', 'extra'], 'number']]);
    const metadata = { encoding: btoa('json/plain'), 'steadfast-annotations': btoa(annotations) };
    const input = { payloads: [{ metadata, data: btoa('{}') }] };
    await stage.http('/signal/go?noPayloadShorthand', { input });
    assert.match(await handle.result(), /the value of signal "go" cannot be read/);
    assert.ok(!('extra' in {}));
  });

  it('a caller learns that its input cannot be stored, and no run begins', async (stage) => {
    const start = (value) => stage.client.start('main', { id: stage.id, args: [value] });
    await assert.rejects(start({ id: Promise.resolve() }), {
      name: 'PayloadError',
      message: /the input of workflow "main" cannot be stored/,
    });
    for (const size of [3 << 20, 9 << 20])
      await assert.rejects(start('x'.repeat(size)), {
        name: 'ServerError',
        message: /size|large/i,
      });
    await assert.rejects(stage.client.handle(stage.id).result(), { code: 'NOT_FOUND' });
  });

  it('a signal that cannot be stored does not harm the run', async (stage) => {
    const handle = await stage.start((ctx) => ctx.signal('go'));
    await assert.rejects(
      handle.signal('go', () => {}),
      { name: 'PayloadError' },
    );
    await assert.rejects(handle.signal('go', 'x'.repeat(3 << 20)), {
      name: 'ServerError',
      message: /size|large/i,
    });
    await handle.signal('go', 'small');
    assert.equal(await handle.result(), 'small');
  });

  it('a payload of a codec is named', async (stage) => {
    const handle = await stage.start((ctx) => ctx.signal('go').catch((error) => error.message));
    await stage.http('/signal/go?noPayloadShorthand', {
      input: {
        payloads: [{ metadata: { encoding: btoa('binary/encrypted') }, data: btoa('secret') }],
      },
    });
    assert.match(
      await handle.result(),
      /the value of signal "go" has the encoding "binary\/encrypted"/,
    );
  });
});

for (const [title, limit, settings] of [
  ['the default limit', 2 << 20],
  ['a limit that the server has set', LIMIT, { 'limit.blobSize.error': LIMIT }],
]) {
  suite(
    title,
    (it) => {
      it('the largest result of a step is stored, and one more byte is refused', async (stage) => {
        const name = 'a long "name" 注文'.repeat(20);
        const code = async (ctx) => {
          const sized = (suffix, size) =>
            ctx
              .step(name + suffix, () => Buffer.alloc(size), {
                retry: { attempts: Number.MAX_SAFE_INTEGER },
              })
              .then(({ length }) => length);
          const [, has, fit] = await sized(1, limit).catch((error) =>
            /has (\d+) bytes, and (\d+) fit/.exec(error.message),
          );
          const largest = limit - (has - fit);
          return [
            await sized(2, largest),
            await sized(3, largest + 1).catch((error) => error.cause.name),
          ];
        };
        const [largest, refusal] = await stage.run(code, { taskTimeout: '30s' });
        assert.ok(largest > limit - 1000, `only ${largest} bytes fit`);
        assert.equal(refusal, 'PayloadError');
      });

      it('the largest value passes through an activity, and is the result of the run', async (stage) => {
        const value = Buffer.alloc(limit - 48, 1);
        const result = await stage.run(
          (ctx) => ctx.activity('echo', [value], { timeout: '30s' }),
          { taskTimeout: '30s' },
          { activities: { echo: (bytes) => bytes } },
        );
        assert.ok(value.equals(result));
      });
    },
    settings,
  );
}
