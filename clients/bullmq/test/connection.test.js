'use strict';
// The connection, when the network fails or the other side is wrong.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { test } = require('node:test');
const WebSocket = require('ws');
const { steadfast } = require('..');
const { next, scene, url } = require('./support');

const { hostname, port } = new URL(url);
const socketUrl = `${url}/jobs/v1/default/connect`;

/** A relay that drops an answer after every few, and breaks the connection. */
async function lossyRelay(t) {
  const relay = net.createServer((client) => {
    const server = net.connect(port, hostname);
    let answers = 0;
    client.pipe(server);
    server.on('data', (data) => (++answers > 4 ? client.destroy() : client.write(data)));
    for (const socket of [client, server]) socket.on('error', () => {}).on('close', () => [client, server].map((it) => it.destroy()));
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  t.after(() => relay.close());
  return `http://127.0.0.1:${relay.address().port}`;
}

test('when answers get lost, each job is still added once, run once and in order', async (t) => {
  const { queue, worker } = scene(t, steadfast({ url: await lossyRelay(t) }));
  const numbers = Array.from({ length: 30 }, (_, index) => index + 1);
  const [ran, errors] = [[], []];
  const working = worker(async (job) => void ran.push(job.data)).on('error', (error) => errors.push(error));
  const completed = next(working, 'completed', numbers.length);
  for (const number of numbers) assert.equal((await queue.add('a', number)).id, String(number));
  await completed;
  assert.deepEqual([ran, errors, await queue.getCompletedCount()], [numbers, [], numbers.length]);
});

test('a call says what is wrong with the server or the namespace', async (t) => {
  const add = (options) => scene(t, steadfast(options)).queue.on('error', () => {}).add('a', {});
  await assert.rejects(add({ url: 'http://127.0.0.1:1', timeoutMs: 0 }), /Steadfast at http:\/\/127.0.0.1:1 cannot be reached/);
  await assert.rejects(add({ url, namespace: 'none' }), { code: 'namespace-not-found' });
  await assert.rejects(add({ url: `${url}/wrong` }), /HTTP 404/);
});

test('a wrong call fails alone, and a wrong frame ends the connection', async () => {
  const socket = new WebSocket(socketUrl);
  await once(socket, 'open');
  socket.send(JSON.stringify({ calls: [{ id: 1, queue: 'q', op: 'add', args: { priority: -1 } }] }));
  assert.equal(JSON.parse((await once(socket, 'message'))[0])[0].error.code, 'invalid');
  socket.send(`{"calls":"${'é'.repeat(200)}"}`);
  assert.equal((await once(socket, 'close'))[0], 1007);
});

test('the page of another site cannot connect', async () => {
  const [error] = await once(new WebSocket(socketUrl, { origin: 'https://example.com' }), 'error');
  assert.match(error.message, /403/);
});
