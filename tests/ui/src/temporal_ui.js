// Temporal's own web UI with its own server, as a client of another server.
//
// The program `temporal` contains both, but has no flag for the address that the UI calls: `server start-dev` gives it the
// address of its own gRPC port. The UI connects before that port is open, though, and keeps its connection. So we hold the
// start at this point, take the connection on that port, and relay its bytes over TLS.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { connect } from 'node:tls';
import { freePort, spawnGuarded } from '../../shared/node/index.js';
import { PATIENCE_MS, until } from './until.js';

const HOST = '127.0.0.1';
/// `--log-config` prints the settings between the two steps. SQLite ignores these pragmas, but they make the text longer than
/// a pipe holds, so the program waits until we read it.
const HOLD = ['--log-config', ...[1, 2, 3, 4, 5, 6].flatMap((number) => ['--sqlite-pragma', `padding${number}=${'x'.repeat(100_000)}`])];

async function listen(port) {
  const server = createServer({ noDelay: true }).listen(port, HOST);
  await once(server, 'listening');
  return server;
}

/// Starts the UI for the server with this gRPC address and CA. Returns the UI's address, and a function that ends it.
export async function startTemporalUi(address, ca) {
  const program = process.env.TEMPORAL ?? 'temporal';
  const port = await freePort();
  const uiPort = await freePort();
  const temporal = spawnGuarded(program, ['server', 'start-dev', '--ip', HOST, '--port', port, '--ui-port', uiPort, ...HOLD]);
  const stop = () => temporal.kill('SIGKILL');

  // The program refuses a port that is in use, so we take it only after that check.
  await once(temporal.stderr, 'readable');
  const door = await listen(port);
  const [fromUi] = await once(door, 'connection', { signal: AbortSignal.timeout(PATIENCE_MS) })
    .catch(() => {
      stop();
      throw new Error(`the UI did not connect while ${program} started: ${temporal.stderr.read(500)}`);
    })
    .finally(() => door.close());
  const target = new URL(`https://${address}`);
  const toServer = connect({ host: target.hostname, port: target.port, ca, ALPNProtocols: ['h2'] }).setNoDelay();
  pipeline(fromUi, toServer, fromUi, () => {});

  let log = '';
  temporal.stderr.on('data', (part) => (log = (log + part).slice(-2000))).resume();
  temporal.stdout.resume();
  const uiAddress = `http://${HOST}:${uiPort}`;
  await until(() => {
    if (temporal.exitCode !== null || temporal.signalCode !== null) throw new Error(`${program} has ended: ${log}`);
    return fetch(uiAddress, { method: 'HEAD', signal: AbortSignal.timeout(5000) }).catch(() => false);
  }, "an answer of Temporal's web UI").catch((error) => {
    stop();
    throw error;
  });
  return { address: uiAddress, stop };
}
