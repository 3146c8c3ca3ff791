import assert from 'node:assert/strict';
import { suite } from './support.js';

const LIMIT = 100_000;

suite('values', (it) => {
  it('the first run sees the same values as a replay', async (stage) => {
    const bytes = Buffer.from([0, 255, 128]);
    const given = [undefined, null, false, 0, '', 'é😀\ud800', new Date(0), new Uint8Array(bytes), { a: undefined, b: [1.5] }, new (class { x = 1; })(), new URL('http://a/')];
    const stored = [undefined, null, false, 0, '', 'é😀\ud800', '1970-01-01T00:00:00.000Z', bytes, { b: [1.5] }, { x: 1 }, 'http://a/'];
    const seen = [];
    const code = async (ctx, ...args) => {
      seen.push(args, await Promise.all(given.map((value, index) => ctx.step(`value ${index}`, () => value))));
      await ctx.sleep(1);
      return bytes;
    };
    assert.deepEqual(await stage.run(code, { args: given }), bytes);
    assert.deepEqual(seen, Array(Math.max(seen.length, 4)).fill(stored));
  });

  it('a result that JSON would lose fails its step without a retry', async (stage) => {
    const circle = {};
    circle.self = circle;
    const cases = [
      [1n, /it is a bigint/],
      [{ total: NaN }, /its field "total" is NaN/],
      [() => {}, /it is a function/],
      [[new Map()], /its field "0" is of the class Map/],
      [{ late: Promise.resolve() }, /its field "late" is of the class Promise/],
      [{ file: Buffer.from('x') }, /its field "file" is binary data/],
      [new Error('returned'), /it is of the class Error/],
      [new Response('body'), /it is of the class Response/],
      [circle, /circular|cyclic/],
    ];
    const messages = await stage.run((ctx) => Promise.all(cases.map(([value], index) => stage.step(ctx, `bad ${index}`, () => value).catch((error) => error.message))));
    for (const [index, [, pattern]] of cases.entries()) {
      assert.ok(messages[index].includes(`the result of step "bad ${index}" cannot be stored as JSON`));
      assert.match(messages[index], pattern);
    }
    assert.equal(stage.ran.length, cases.length);
  });

  it('a caller learns that its input cannot be stored, and no run begins', async (stage) => {
    const start = (value) => stage.client.start('main', { id: stage.id, args: [value] });
    await assert.rejects(start({ id: 1n }), { name: 'PayloadError', message: /the input of workflow "main" cannot be stored/ });
    for (const size of [3 << 20, 9 << 20]) await assert.rejects(start('x'.repeat(size)), { name: 'ServerError', message: /size|large/i });
    await assert.rejects(stage.client.handle(stage.id).result(), { code: 'NOT_FOUND' });
  });

  it('a signal that cannot be stored does not harm the run', async (stage) => {
    const handle = await stage.start((ctx) => ctx.signal('go'));
    await assert.rejects(handle.signal('go', new Set()), { name: 'PayloadError' });
    await assert.rejects(handle.signal('go', 'x'.repeat(3 << 20)), { name: 'ServerError', message: /size|large/i });
    await handle.signal('go', 'small');
    assert.equal(await handle.result(), 'small');
  });

  it('a payload of a codec is named', async (stage) => {
    const handle = await stage.start((ctx) => ctx.signal('go').catch((error) => error.message));
    await stage.http('/signal/go?noPayloadShorthand', { input: { payloads: [{ metadata: { encoding: btoa('binary/encrypted') }, data: btoa('secret') }] } });
    assert.match(await handle.result(), /the value of signal "go" has the encoding "binary\/encrypted"/);
  });
});

for (const [title, limit, settings] of [['the default limit', 2 << 20], ['a limit that the server has set', LIMIT, { 'limit.blobSize.error': LIMIT }]]) {
  suite(title, (it) => {
    it('the largest result of a step is stored, and one more byte is refused', async (stage) => {
      const name = 'a long "name" 注文'.repeat(20);
      const code = async (ctx) => {
        const sized = (suffix, size) => ctx.step(name + suffix, () => Buffer.alloc(size), { retry: { attempts: Number.MAX_SAFE_INTEGER } }).then(({ length }) => length);
        const [, has, fit] = await sized(1, limit).catch((error) => /has (\d+) bytes, and (\d+) fit/.exec(error.message));
        const largest = limit - (has - fit);
        return [await sized(2, largest), await sized(3, largest + 1).catch((error) => error.cause.name)];
      };
      const [largest, refusal] = await stage.run(code, { taskTimeout: '30s' });
      assert.ok(largest > limit - 1000, `only ${largest} bytes fit`);
      assert.equal(refusal, 'PayloadError');
    });

    it('the largest value passes through an activity, and is the result of the run', async (stage) => {
      const value = Buffer.alloc(limit - 48, 1);
      const result = await stage.run((ctx) => ctx.activity('echo', [value], { timeout: '30s' }), { taskTimeout: '30s' }, { activities: { echo: (bytes) => bytes } });
      assert.ok(value.equals(result));
    });
  }, settings);
}
