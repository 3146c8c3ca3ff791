import assert from 'node:assert/strict';
import { once } from 'node:events';
import http2 from 'node:http2';
import { it as test } from 'node:test';
import { startServer } from '../../../tests/shared/node/index.js';
import { CallStream } from '../dist/transport/call-stream.js';
import { FrameReader, callUnary, toFrame, toHeaders } from '../dist/transport/grpc.js';
import { rpcs } from '../dist/wire/rpcs.js';
import { listen } from './server.js';
import { suite, until } from './support.js';

const PATH = '/steadfast.transport.v1.Multiplexer/Calls';
const ADMIN_KEY = `steadfast_${'multiplex'.repeat(5).slice(0, 43)}`;
const ignore = () => {};

function openSession(stage, server = stage.server) {
  const session = http2.connect(`http://${server.address}`).on('error', ignore);
  stage.defer(() => session.destroy());
  return session;
}

async function openStream(stage, server, authorization) {
  const stream = new CallStream(openSession(stage, server), authorization, ignore);
  // The stream stays open, however long the test takes.
  stream.retire = ignore;
  const began = performance.now();
  const stalls = await stage.stallsDuring(() => until(() => stream.state !== 'opening'), server);
  // The client gives an opening up after 5 seconds. It takes two round trips, each with two halves.
  if (performance.now() - began >= 4000)
    throw stalls.errorForLate('the stream took 4 s to open', began, 1000);
  return stream;
}

async function ownServer(stage, ...flags) {
  const server = await startServer(['--headless', '--log-level', 'error', ...flags]);
  stage.defer(() => server.kill());
  return server;
}

function toCall(method, fields, options) {
  const { service, request } = rpcs[method];
  const message = request.encode({ namespace: 'default', identity: 'test', ...fields });
  return { service, method, message, timeout: 100_000, ...options };
}

const poll = (stage, options) =>
  toCall('PollWorkflowTaskQueue', { taskQueue: { name: stage.id } }, options);
const signalNobody = (namespace = 'default') =>
  toCall('SignalWorkflowExecution', {
    namespace,
    workflowExecution: { workflowId: 'nobody' },
    signalName: 'go',
  });

function untilPolled(stage, server = stage.server) {
  const url = `${server.url}/api/v1/namespaces/default/task-queues/${stage.id}`;
  return until(async () => (await (await fetch(url)).json()).pollers?.length);
}

/** A proxy that speaks HTTP/2. `pass` forwards the requests of a multiplexed stream. */
async function startGrpcProxy(stage, pass) {
  const session = openSession(stage);
  const server = http2.createServer().on('stream', (client, headers) => {
    const upstream = session.request(headers).on('error', ignore);
    let trailers = {};
    client.on('error', ignore).on('close', () => upstream.destroy());
    client.on('wantTrailers', () => client.sendTrailers(trailers));
    upstream.on('trailers', (fields) => (trailers = fields));
    upstream.on('response', (fields) => {
      if (client.destroyed || client.headersSent) return;
      client.respond(fields, { waitForTrailers: true });
      upstream.pipe(client);
    });
    if (headers[':path'] === PATH) pass(client, upstream);
    else client.pipe(upstream);
  });
  stage.defer(() => server.close());
  return listen(server);
}

/**
 * Serves runs of one step. Returns a function that runs some, and checks that each step ran once.
 */
async function serveBursts(stage, address, text = 'text') {
  const worker = await stage.serve((ctx, input) => stage.step(ctx, 'echo', () => input), {
    address,
  });
  const inputs = Array.from({ length: 20 }, (_, index) => text + index);
  return async () => {
    const runs = inputs.map((input) => worker.run('main', { args: [input], taskTimeout: '1m' }));
    assert.deepEqual(await Promise.all(runs), inputs);
    assert.deepEqual([stage.ran.splice(0).length, stage.errors], [inputs.length, []]);
  };
}

test('frames may arrive in any pieces', () => {
  const messages = ['one', '', 'x'.repeat(300), ''];
  const bytes = Buffer.from(messages.map(toFrame).join(''), 'latin1');
  for (let size = 1; size <= bytes.length; size++) {
    const reader = new FrameReader();
    const read = [];
    for (let at = 0; at < bytes.length; at += size)
      read.push(...reader.push(bytes.subarray(at, at + size)));
    assert.deepEqual(read.map(String), messages);
  }
});

suite('a multiplexed stream', (it) => {
  it('gives the error of a plain call while a poll waits, and then a large task', async (stage) => {
    const expected = await callUnary(openSession(stage), signalNobody()).catch((error) => error);
    const stream = await openStream(stage);
    const polled = stream.call(poll(stage));
    await assert.rejects(stream.call(signalNobody()), {
      code: 'NOT_FOUND',
      message: expected.message,
    });
    const input = 'x'.repeat(300_000);
    await stage.client.start('main', { args: [input] });
    const [first] = rpcs.PollWorkflowTaskQueue.response.decode(await polled).history.events;
    assert.equal(JSON.parse(first.workflowExecutionStarted.input[0].data), input);
  });

  it('gives no task to a cancelled poll', async (stage) => {
    const stream = await openStream(stage);
    const abort = new AbortController();
    const cancelled = stream.call(poll(stage, { signal: abort.signal }));
    await untilPolled(stage);
    abort.abort();
    await assert.rejects(cancelled, /aborted/);
    await assert.rejects(stream.call(signalNobody()), { code: 'NOT_FOUND' });
    await stage.client.start('main', { id: stage.id });
    const task = rpcs.PollWorkflowTaskQueue.response.decode(await stream.call(poll(stage)));
    assert.deepEqual([task.startedEventId, task.attempt], [3, 1]);
  });

  it('passes on the deadline, and refuses other methods', async (stage) => {
    const stream = await openStream(stage);
    await Promise.all([
      assert.rejects(stream.call(poll(stage, { timeout: 1000 })), /timeout is too short|deadline/i),
      assert.rejects(stream.call(toCall('DescribeNamespace')), { code: 'UNIMPLEMENTED' }),
    ]);
  });

  it('ends with an error after a bad request', async (stage) => {
    const mistakes = [
      ['\0\0\x01\0\x01', /larger than max/],
      ['\x01\0\0\0\0', /cannot be compressed/],
      [toFrame('\xff'), /cannot parse/],
      ['\0\0\0', /unexpected EOF/],
    ];
    for (const [bytes, message] of mistakes) {
      const stream = openSession(stage).request(toHeaders(PATH)).on('error', ignore).resume();
      stream.end(Buffer.from(bytes, 'latin1'));
      const [trailers] = await once(stream, 'trailers');
      assert.match(decodeURIComponent(trailers['grpc-message']), message);
    }
  });

  it('checks the key and its roles for each call', async (stage) => {
    const server = await ownServer(stage, '--auth', '--admin-key', ADMIN_KEY);
    const asAdmin = async (method, path, body) => {
      const headers = { authorization: `Bearer ${ADMIN_KEY}`, 'content-type': 'application/json' };
      const request = { method, headers, body: JSON.stringify(body) };
      return (await fetch(`${server.url}/api/v1/${path}`, request)).json();
    };
    const grants = [{ namespace: 'default', role: 'ROLE_WRITE' }];
    const { key, principal } = await asAdmin('POST', 'api-keys', { name: 'shop', grants });
    assert.equal((await openStream(stage, server)).state, 'retired');
    const stream = await openStream(stage, server, `Bearer ${key}`);
    const codes = [];
    const note = (call) => stream.call(call).catch((error) => codes.push(error.code));
    await note(signalNobody());
    await note(signalNobody('other'));
    await asAdmin('DELETE', `principals/${principal.name}`);
    await note(signalNobody());
    assert.deepEqual(codes, ['NOT_FOUND', 'PERMISSION_DENIED', 'PERMISSION_DENIED']);
  });

  it('counts its calls, and answers the open ones when the server stops', async (stage) => {
    const server = await ownServer(stage);
    const stream = await openStream(stage, server);
    const polled = stream.call(poll(stage));
    await assert.rejects(stream.call(signalNobody()), { code: 'NOT_FOUND' });
    const metrics = await (await fetch(`${server.url}/metrics`)).text();
    assert.match(metrics, /^service_requests\{.*"SignalWorkflowExecution".* 1$/m);
    await untilPolled(stage, server);
    const [answer] = await Promise.all([polled, server.stop()]);
    assert.equal(answer.length, 0);
  });
});

suite('a busy worker behind a proxy', (it) => {
  it('replaces its stream before that has a megabyte', async (stage) => {
    const sizes = [];
    const address = await startGrpcProxy(stage, (client, upstream) => {
      const index = sizes.push(0) - 1;
      client.on('data', (chunk) => (sizes[index] += chunk.length)).pipe(upstream);
    });
    const burst = await serveBursts(stage, address, 'x'.repeat(12_000));
    while (sizes.reduce((sum, size) => sum + size, 0) < 1_500_000) await burst();
    assert.ok(Math.max(...sizes) < 1_000_000, String(sizes));
  });

  const faults = {
    refuses(client, upstream, done) {
      client.respond(
        { 'content-type': 'application/grpc', 'grpc-status': '12' },
        { endStream: true },
      );
      done();
    },
    buffers: (client, upstream, done) => done(),
    cuts(client, upstream, done) {
      client.on('data', (chunk) => {
        if (!chunk.includes('RespondWorkflowTaskCompleted')) return upstream.write(chunk);
        client.destroy(new Error('cut'));
        done();
      });
    },
  };
  for (const [name, fault] of Object.entries(faults)) {
    it(`makes plain calls if the proxy ${name} the stream`, async (stage) => {
      let count = 0;
      const address = await startGrpcProxy(stage, (...ends) => fault(...ends, () => count++));
      const burst = await serveBursts(stage, address);
      while (count === 0) await burst();
      await burst();
    });
  }
});
