// Servers for the tests, and a proxy that disturbs connections to them.

import { once } from 'node:events';
import net from 'node:net';
import { startServer as startWithFlags } from '../../../tests/shared/node/index.js';

// The settings of a developer's own server and clients do not apply to the tests.
for (const name of Object.keys(process.env))
  if (/^(STEADFAST|TEMPORAL)_(?!BINARY$)/.test(name)) delete process.env[name];

/** Starts a server with these dynamic settings. */
export function startServer(settings = {}) {
  const flags = Object.entries(settings).flatMap(([key, value]) => [
    '--dynamic-config-value',
    `${key}=${JSON.stringify(value)}`,
  ]);
  const attributes = ['Customer=Keyword', 'Due=Datetime'].flatMap((it) => [
    '--search-attribute',
    it,
  ]);
  return startWithFlags(['--headless', '--log-level', 'error', ...attributes, ...flags]);
}

export async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

/**
 * An address at which nothing listens. A connection keeps its port, so that the system gives it to
 * no other test's server.
 */
export async function vacantAddress() {
  const server = net.createServer();
  const address = await listen(server);
  const client = net.connect(server.address().port, '127.0.0.1');
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
  for (const socket of [client, accepted]) socket.unref();
  server.close();
  return address;
}

export async function startProxy(target) {
  const sockets = new Set();
  let held;
  const server = net.createServer((client) => {
    if (proxy.isDown) return client.destroy();
    proxy.connections++;
    const upstream = net.connect(Number(target.split(':')[1]), '127.0.0.1');
    client.on('data', (chunk) => upstream.write(chunk));
    upstream.on('data', (chunk) =>
      held ? held.push(() => client.write(chunk)) : client.write(chunk),
    );
    for (const [socket, other] of [
      [client, upstream],
      [upstream, client],
    ]) {
      sockets.add(socket);
      socket
        .setNoDelay()
        .on('error', () => {})
        .on('close', () => other.end());
    }
  });
  const proxy = {
    address: await listen(server),
    connections: 0,
    isDown: false,
    cut() {
      held = undefined;
      for (const socket of sockets) socket.destroy();
    },
    holdAnswers() {
      held ??= [];
    },
    deliverAnswers() {
      for (const deliver of held) deliver();
      held = undefined;
    },
    stop() {
      proxy.cut();
      server.close();
    },
  };
  return proxy;
}
