// Temporal's program, as a command line and as a server.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { TIMEOUT_MS, freePort, spawnGuarded } from '../../../../tests/shared/node/index.js';

const PROGRAM = process.env.TEMPORAL ?? 'temporal';

/** Runs `temporal workflow VERB` on the stage's run, and returns its output. */
export async function temporal(stage, verb, ...flags) {
  const target = ['--address', stage.server.address, '--workflow-id', stage.id];
  const args = ['workflow', verb, ...target, '--disable-config-file', ...flags];
  return (await promisify(execFile)(PROGRAM, args)).stdout;
}

/** Starts Temporal's development server, and returns when it is ready. */
export async function startTemporal() {
  const port = await freePort();
  const flags = ['--ip', '127.0.0.1', '--port', port, '--headless', '--log-level', 'never'];
  const child = spawnGuarded(PROGRAM, ['server', 'start-dev', '--disable-config-file', ...flags], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const kill = () => child.kill('SIGKILL');
  try {
    // Its first output is its addresses.
    await once(child.stdout, 'data', { signal: AbortSignal.timeout(TIMEOUT_MS) });
  } catch (cause) {
    kill();
    throw new Error("Temporal's server has not started", { cause });
  }
  return { address: `127.0.0.1:${port}`, kill };
}
