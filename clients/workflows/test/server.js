// Servers for the tests, and a proxy that disturbs connections to them.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import net from 'node:net';
import { fileURLToPath } from 'node:url';

const BINARY = process.env.STEADFAST_BINARY ?? fileURLToPath(new URL('../../../target/debug/steadfast', import.meta.url));

// The settings of a developer's own server and clients do not apply to the tests.
for (const name of Object.keys(process.env)) if (/^(STEADFAST|TEMPORAL)_/.test(name)) delete process.env[name];

/** Starts a server on free ports, with these dynamic settings. It ends with this process, even if that is killed. */
export async function startServer(settings = {}) {
  if (!existsSync(BINARY)) throw new Error(`${BINARY} is missing: run \`cargo build\`, or set STEADFAST_BINARY`);
  const flags = Object.entries(settings).flatMap(([key, value]) => ['--dynamic-config-value', `${key}=${JSON.stringify(value)}`]);
  const command = [BINARY, 'dev', '--in-memory', '--headless', '--log-level', 'error', '--port', '0', '--http-port', '0', ...flags];
  const shell = spawn('sh', ['-c', '"$@" & trap "" INT TERM; exec >&-; read -r _; kill -9 $!; wait', 'sh', ...command], { stdio: ['pipe', 'pipe', 'inherit'], env: process.env });
  const ports = await new Promise((resolve, reject) => {
    let greeting = '';
    shell.stdout.on('data', (chunk) => {
      const found = /gRPC: +(\S+)\nHTTP: +(\S+) /.exec((greeting += chunk));
      if (found) resolve({ address: found[1], url: found[2] });
    });
    shell.stdout.on('end', () => reject(new Error(`the server has not started: ${greeting}`)));
  });
  const stop = async () => {
    shell.stdin.end();
    await once(shell, 'exit');
  };
  return { ...ports, stop };
}

export async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

/** An address at which nothing listens. A connection keeps its port, so that the system gives it to no other test's server. */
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
    upstream.on('data', (chunk) => (held ? held.push(() => client.write(chunk)) : client.write(chunk)));
    for (const [socket, other] of [[client, upstream], [upstream, client]]) {
      sockets.add(socket);
      socket.setNoDelay().on('error', () => {}).on('close', () => other.end());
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
