// A server with settings of its own. Import the other modules after it has started: they read its addresses from the
// environment.

import { spawn } from 'node:child_process';
import { statSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/// The program in `STEADFAST_BINARY`, or the newest build.
export function binary() {
  const built = ['release', 'debug'].map((profile) => fileURLToPath(new URL(`../../../target/${profile}/steadfast`, import.meta.url)));
  const age = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return process.env.STEADFAST_BINARY ?? built.sort((a, b) => age(b) - age(a))[0];
}

/// Starts a server on free ports, and returns a function that ends it.
export async function startServer(...options) {
  const store = options.includes('-f') ? [] : ['--in-memory'];
  const server = spawn(binary(), ['dev', ...store, '--port', '0', ...options], { stdio: ['ignore', 'pipe', 'inherit'] });
  let said = '';
  for await (const part of server.stdout) {
    said += part;
    if (said.includes('Database:')) break;
  }
  const address = (name) => said.match(new RegExp(`^${name}: +(\\S+)`, 'm'))?.[1];
  process.env.STEADFAST_UI = address('Web UI');
  process.env.STEADFAST_ADDRESS = address('gRPC');
  process.env.STEADFAST_HTTP_ADDRESS = address('HTTP').replace('http://', '');
  return () => new Promise((resolve) => server.once('exit', resolve).kill());
}
