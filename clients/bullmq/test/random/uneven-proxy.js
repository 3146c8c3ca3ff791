'use strict';
// A busy server spreads its answers over several frames, where an idle one sends them together. This proxy does that at random.
const { once } = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');
const WebSocket = require('ws');
const { url } = require('../support');

function relay(client, path, gapMs) {
  const upstream = new WebSocket(url + path);
  let calls = once(upstream, 'open');
  let answers = Promise.resolve();
  async function spread(frame) {
    for (const answer of JSON.parse(frame)) {
      const ms = gapMs();
      if (ms > 0) await sleep(ms);
      client.send(JSON.stringify([answer]));
    }
  }
  client.on('message', (frame) => (calls = calls.then(() => upstream.send(String(frame)))));
  client.on('close', () => calls.then(() => upstream.close()));
  upstream.on('message', (frame) => (answers = answers.then(() => spread(frame))));
}

/** Returns its URL. `gapMs` gives the pause before each answer. The answers keep their order. */
async function startUnevenProxy(t, gapMs) {
  const server = new WebSocket.Server({ host: '127.0.0.1', port: 0 });
  server.on('connection', (client, request) => relay(client, request.url, gapMs));
  await once(server, 'listening');
  t.after(() => server.close());
  return `http://127.0.0.1:${server.address().port}`;
}

module.exports = { startUnevenProxy };
