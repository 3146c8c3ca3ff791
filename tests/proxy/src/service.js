import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { spawnGuarded, until } from '../../shared/node/index.js';

/// Keycloak builds itself at its first start, which takes minutes on a busy machine.
const START_MS = 600_000;

/// A folder that lasts as long as this process.
export function temporaryFolder() {
  const folder = mkdtempSync(`${tmpdir()}/steadfast-proxy-`);
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/// Starts a program, and waits until `readyUrl` answers with success. Returns a function that ends it.
export async function startService(program, args, env, readyUrl) {
  const child = spawnGuarded(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', 2, 2] });
  await once(child, 'spawn');
  const ended = once(child, 'exit');
  const stop = async () => {
    child.kill();
    await ended;
  };
  const isReady = () => {
    if (child.exitCode !== null || child.signalCode !== null) throw new Error(`${program} has ended`);
    return fetch(readyUrl).then((answer) => answer.ok, () => false);
  };
  try {
    await until(isReady, `the start of ${program}`, START_MS);
  } catch (error) {
    await stop();
    throw error;
  }
  return stop;
}
