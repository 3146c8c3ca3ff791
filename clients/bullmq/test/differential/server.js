'use strict';
// A Steadfast server in memory, for one run.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const net = require('node:net');
const { eventually } = require('../support');

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => net.createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}

async function startServer(binary) {
  const [port, httpPort] = await freePorts(2);
  const child = spawn(binary, ['dev', '--in-memory', '--headless', '--port', port, '--http-port', httpPort], { stdio: 'ignore' });
  await once(child, 'spawn');
  const url = `http://127.0.0.1:${httpPort}`;
  await eventually(() => {
    if (child.exitCode !== null) throw new Error(`${binary} has ended with the code ${child.exitCode}`);
    return fetch(`${url}/readyz`).then((response) => response.ok, () => false);
  });
  return { url, stop: () => child.kill('SIGKILL') };
}

module.exports = { startServer };
