import assert from 'node:assert/strict';
import http2 from 'node:http2';
import net from 'node:net';
import { describe, it as test } from 'node:test';
import { Channel } from '../dist/transport/channel.js';
import { toEndpoints } from '../dist/transport/endpoints.js';
import { toFrame } from '../dist/transport/grpc.js';
import { connect, serve, workflow } from '../dist/index.js';
import { toMilliseconds } from '../dist/options.js';
import { listen, vacantAddress } from './server.js';
import { gate, suite, until } from './support.js';

describe('what people type', () => {
  test('durations', () => {
    const good = {
      250: 250,
      '250ms': 250,
      ' 2 S ': 2000,
      '.5s': 500,
      '1.5 hours': 5_400_000,
      '1h30m': 5_400_000,
      '1 min, 30 secs': 90_000,
      '2 Days': 172_800_000,
      '1w': 604_800_000,
    };
    for (const [text, ms] of Object.entries(good))
      assert.equal(toMilliseconds(text, 'it'), ms, text);
    for (const bad of [
      '',
      's',
      '1.5',
      '1,5s',
      '1,000ms',
      '-1s',
      '1 month',
      '5s later',
      '10:30',
      'PT5M',
      NaN,
      null,
      undefined,
      new Date(),
      { seconds: 1 },
    ]) {
      assert.throws(
        () => toMilliseconds(bad, 'it'),
        /it must be milliseconds, or text such as/,
        String(bad),
      );
    }
  });

  test('addresses', () => {
    const read = (address, tls, hasKey) =>
      toEndpoints(address, tls, hasKey)
        .map((it) => `${it.tls ? 'tls ' : ''}${it.authority}`)
        .join();
    const good = {
      localhost: 'localhost:7233',
      ' db.example:1234\n': 'db.example:1234',
      'http://a:1/': 'a:1',
      'GRPC://a': 'a:7233',
      'https://a': 'tls a:443',
      'grpcs://a': 'tls a:7233',
      '[::1]:9': '[::1]:9',
      'a:1, b:2,': 'a:1,b:2',
    };
    for (const [text, endpoints] of Object.entries(good)) assert.equal(read(text), endpoints);
    assert.equal(read(['a:1', 'localhost'], undefined, true), 'tls a:1,localhost:7233');
    assert.equal(read('a:1', false, true), 'a:1');
    for (const bad of [
      7233,
      '7233',
      ':7233',
      '::1',
      'a:99999',
      'a:port',
      'a b',
      'a%:1',
      '1.2.3.4.5',
      'http://a/path',
      'postgres://a',
      'me:secret@a',
    ]) {
      assert.throws(() => read(bad), /is no address; write HOST:PORT/, String(bad));
    }
  });

  test('options', async () => {
    const address = await vacantAddress();
    const one = workflow('one', async () => 1);
    const client = connect({ address });
    const mistakes = [
      [() => connect(address), /connect takes an object with the options/],
      [() => connect({ url: address }), /connect has no option "url"; it has .*address/],
      [() => connect({ address, tls: 'false' }), /tls must be true, false or/],
      [() => connect({ address, patience: 'long' }), /patience must be milliseconds/],
      [() => connect({ address, connectTimeout: 'long' }), /connectTimeout must be milliseconds/],
      [() => workflow(async () => 1), /the name of a workflow must be a text/],
      [() => workflow('one'), /workflow "one" needs a function/],
      [() => serve({ address, workflow: one }), /serve has no option "workflow"/],
      [() => serve({ address }), /serve needs workflows or activities/],
      [
        () => serve({ address, workflows: { one } }),
        /workflows must be an array of what workflow\(name, function\) returns/,
      ],
      [() => serve({ address, workflows: [async () => 1] }), /workflows must be an array/],
      [
        () => serve({ address, workflows: [one, workflow('one', async () => 2)] }),
        /two workflows have the name "one"/,
      ],
      [
        () => serve({ address, workflows: [one], concurrency: 0 }),
        /concurrency must be a whole number/,
      ],
      [() => client.run(undefined), /the name of the workflow to start must be a text/],
      [() => client.run(one, ['7']), /takes an object with the options id, args/],
      [() => client.run(one, { workflowId: 'a' }), /has no option "workflowId"; it has id/],
      [() => client.run(one, { id: 7 }), /id must be a text that is not empty, but is 7/],
      [() => client.run(one, { args: '7' }), /args must be an array/],
      [() => client.run(one, { ifExists: 'ignore' }), /ifExists must be "fail" or "join"/],
      [
        () => client.run(one, { taskTimeout: 30 }),
        /taskTimeout must be a second or more, but is 30 ms/,
      ],
      [() => client.handle('a').result({ timeout: 5 }), /result has no option "timeout"/],
    ];
    for (const [mistake, message] of mistakes)
      await assert.rejects(async () => mistake(), { name: 'TypeError', message });
  });
});

suite('callers', (it) => {
  it('an open run with the same id is an error, and a closed one is not', async (stage) => {
    const first = await stage.start((ctx) => ctx.signal('go'));
    await assert.rejects(stage.worker.start('main', { id: stage.id }), {
      name: 'AlreadyStartedError',
      workflowId: stage.id,
    });
    await first.signal('go', 1);
    assert.equal(await first.result(), 1);
    const second = await stage.client.start('main', { id: stage.id });
    await second.signal('go', 2);
    assert.deepEqual([await second.result(), await first.result()], [2, 1]);
  });

  it('callers that join share one run, also after its end', async (stage) => {
    const worker = await stage.serve((ctx) => stage.step(ctx, 'once'));
    const join = (caller) => caller.run('main', { id: stage.id, ifExists: 'join' });
    assert.deepEqual(
      await Promise.all([worker, stage.client, worker, stage.client].map(join)),
      Array(4).fill('once'),
    );
    assert.equal(await join(worker), 'once');
    assert.deepEqual(stage.ran, ['once']);
  });

  it('a caller learns that no worker polls, and gets the result when one does', async (stage) => {
    const result = stage.client.run('main');
    await until(() => stage.errors.length > 0);
    assert.equal(
      stage.errors[0].message,
      `a run waits for a worker of the task queue "${stage.id}"`,
    );
    await stage.serve(async () => 'late');
    assert.equal(await result, 'late');
  });

  it('an abort and a close end the wait, but not the run', async (stage) => {
    const handle = await stage.start((ctx) => ctx.signal('go'));
    await assert.rejects(handle.result({ signal: AbortSignal.timeout(50) }), {
      name: 'TimeoutError',
    });
    const waiting = stage.client.handle(stage.id).result();
    await stage.idle();
    stage.client.close();
    await assert.rejects(waiting, { name: 'ClosedError' });
    await assert.rejects(stage.client.start('main'), { name: 'ClosedError' });
    await handle.signal('go', 'done');
    assert.equal(await handle.result(), 'done');
  });

  it('a missing run and a missing namespace are named', async (stage) => {
    const handle = stage.client.handle('nobody');
    for (const call of [() => handle.result(), () => handle.signal('go'), () => handle.cancel()])
      await assert.rejects(call, { name: 'ServerError', code: 'NOT_FOUND' });
    await assert.rejects(
      stage.serve(async () => 1, { namespace: 'nowhere' }),
      { code: 'NOT_FOUND', message: /nowhere/ },
    );
  });
});

suite('connections', (it) => {
  it('an absent server is named to a caller and to a worker', async (stage) => {
    const options = { address: await vacantAddress(), connectTimeout: 100 };
    const error = {
      name: 'UnreachableError',
      message: new RegExp(
        `the server at ${options.address} cannot be reached: .*ECONNREFUSED.*Is it running\\?`,
      ),
    };
    await assert.rejects(stage.connect(options).run('main'), error);
    await assert.rejects(stage.connect(options).handle('any').result(), error);
    await assert.rejects(
      stage.serve(async () => 1, options),
      error,
    );
  });

  it('`patience` sets the connectTimeout, unless that is given too', async (stage) => {
    for (const timeouts of [{ patience: 1 }, { patience: '1h', connectTimeout: 1 }]) {
      // The key is asked for before each attempt.
      let attempts = 0;
      const apiKey = () => `key-${++attempts}`;
      const client = stage.connect({ address: await vacantAddress(), apiKey, ...timeouts });
      await assert.rejects(client.start('main'), { name: 'UnreachableError' });
      assert.ok(attempts <= 2, `${attempts} attempts`);
    }
  });

  it('the wrong port, and TLS on a plain one, get a hint', async (stage) => {
    await assert.rejects(
      stage.connect({ address: stage.server.url, connectTimeout: 100 }).run('main'),
      /gRPC port/,
    );
    await assert.rejects(stage.connect({ tls: true, connectTimeout: 100 }).run('main'), {
      name: 'UnreachableError',
      message: /with these options of TLS/,
    });
  });

  it('a server that says nothing is given up', async (stage) => {
    const silent = net.createServer((socket) => socket.on('error', () => {}).resume());
    const address = await listen(silent);
    stage.defer(() => silent.close());
    await assert.rejects(stage.connect({ address, connectTimeout: 1 }).run('main'), {
      name: 'UnreachableError',
      message: /it does not answer/,
    });
  });

  it('a late answer is awaited while it trickles in, and given up after a silence', async (stage) => {
    const server = http2.createServer().on('stream', (stream, headers) => {
      stream.on('error', () => {}).resume();
      if (headers[':path'] === '/test/silent') return;
      stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      const bytes = [...Buffer.from(toFrame('x'.repeat(75)), 'latin1')];
      const drip = setInterval(
        () => (bytes.length > 0 ? stream.write(Buffer.of(bytes.shift())) : stream.end()),
        100,
      );
      stream.on('close', () => clearInterval(drip));
    });
    const channel = new Channel([{ authority: await listen(server) }]);
    stage.defer(() => server.close());
    stage.defer(() => channel.close());
    const call = (method) => channel.call({ service: 'test', method, message: '', timeout: 1 });
    const [answer] = await Promise.all([
      call('slow'),
      assert.rejects(call('silent'), /has gone silent/),
    ]);
    assert.equal(answer.length, 75);
  });

  it('the next address is tried', async (stage) => {
    assert.equal(
      await stage.run(
        (ctx) => stage.step(ctx, 'one'),
        {},
        { address: [await vacantAddress(), stage.server.address] },
      ),
      'one',
    );
  });

  it('a worker and a caller outlast an outage that is longer than their connectTimeout', async (stage) => {
    const proxy = await stage.proxy();
    const end = gate();
    const options = { address: proxy.address, connectTimeout: '1s' };
    await stage.serve(
      async (ctx) => [await stage.step(ctx, 'first', () => end), await stage.step(ctx, 'second')],
      options,
    );
    const result = (
      await stage.connect(options).start('main', { id: stage.id, taskTimeout: '1s' })
    ).result();
    await stage.begun('first');
    proxy.isDown = true;
    proxy.cut();
    end.open('first');
    await stage.event('workflowTaskTimedOut');
    await until(() => stage.errors.some(({ name }) => name === 'UnreachableError'));
    proxy.isDown = false;
    assert.deepEqual(await result, ['first', 'second']);
    assert.deepEqual(stage.ran, ['first', 'second']);
  });

  it('a start and a signal whose answers are lost happen once', async (stage) => {
    const proxy = await stage.proxy();
    const worker = await stage.serve(
      (ctx) => stage.step(ctx, 'first').then(() => ctx.signal('go')),
      { address: proxy.address },
    );
    const loseAnswer = async (call, isDone) => {
      proxy.holdAnswers();
      const answer = call();
      await until(isDone);
      proxy.cut();
      return answer;
    };
    const handle = await loseAnswer(
      () => worker.start('main', { id: stage.id, taskTimeout: '2s' }),
      () => stage.http('').catch(() => false),
    );
    await stage.idle();
    await loseAnswer(
      () => handle.signal('go', 'done'),
      () => stage.event('workflowExecutionSignaled'),
    );
    assert.equal(await handle.result(), 'done');
    assert.deepEqual(
      [stage.ran, (await stage.events('workflowExecutionSignaled')).length],
      [['first'], 1],
    );
  });

  for (const moment of ['start', 'commit']) {
    it(`a late answer to a ${moment} does not repeat a step that another worker has finished`, async (stage) => {
      const proxy = await stage.proxy();
      const code = async (ctx) => {
        if (moment === 'commit') await stage.step(ctx, 'first', () => proxy.holdAnswers());
        return stage.step(ctx, 'second');
      };
      // The answers are held back for as long as the other worker needs.
      const late = await stage.serve(code, { address: proxy.address, connectTimeout: '2m' });
      await stage.serve(code);
      if (moment === 'start') proxy.holdAnswers();
      const result = late.run('main', { id: stage.id, taskTimeout: '1s' });
      await stage.begun('second');
      await stage.event('workflowExecutionCompleted');
      const ran = [...stage.ran];
      proxy.deliverAnswers();
      assert.equal(await result, 'second');
      assert.deepEqual(stage.ran, ran);
      assert.deepEqual(
        ran.filter((name) => name === 'second'),
        ['second'],
      );
    });
  }
});

suite(
  'a server that retires connections after a moment',
  (it) => {
    it('no run notices', async (stage) => {
      const proxy = await stage.proxy();
      const options = { address: proxy.address };
      await stage.serve(
        async (ctx, index) => [
          await stage.step(ctx, `a${index}`),
          await stage.step(ctx, `b${index}`),
        ],
        options,
      );
      const client = stage.connect(options);
      let count = 0;
      for (; proxy.connections < 12; count++)
        assert.deepEqual(await client.run('main', { args: [count] }), [`a${count}`, `b${count}`]);
      assert.deepEqual([stage.ran.length, stage.errors], [count * 2, []]);
    });
  },
  { 'frontend.keepAliveMaxConnectionAge': '300ms' },
);
