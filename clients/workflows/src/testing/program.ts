// Finds the program `steadfast`, and runs it as a test server that cannot outlive this process.

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { fromEnvironment } from '../transport/endpoints.js';

const PACKAGE = 'steadfast-server';
const START_TIMEOUT = 60_000;
/** This much of the end of the program's log is kept for an error. */
const LOG_MAX = 2000;
/** The input of this script ends when this process does, even by SIGKILL. */
const WATCHDOG = 'read -r line || kill -9 "$0"';

export interface Program {
  /** The gRPC port, as HOST:PORT. */
  readonly address: string;
  /** The origin of the HTTP API. */
  readonly url: string;
  stop(): Promise<void>;
}

export async function startProgram(binary?: string): Promise<Program> {
  const path = binary || fromEnvironment('STEADFAST_BINARY') || findInPackage() || 'steadfast';
  const child = spawn(path, ['test-server', '0'], {
    env: environment(),
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const ended = new Promise((resolve) => child.on('exit', resolve).on('error', resolve));
  const stop = async (): Promise<void> => {
    if (child.pid === undefined) return;
    child.ref();
    child.kill('SIGKILL');
    await ended;
  };
  if (child.pid !== undefined) guard(child);
  try {
    const addresses = await readAddresses(child, path);
    unref(child);
    return { ...addresses, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** It looks for the folder itself, because Bun may download a package that it cannot resolve. */
function findInPackage(folder = process.cwd()): string | undefined {
  const path = join(folder, 'node_modules', PACKAGE);
  if (existsSync(path)) return createRequire(path)(path).binaryPath();
  return dirname(folder) === folder ? undefined : findInPackage(dirname(folder));
}

/** The settings of the developer's own server do not apply. */
function environment(): NodeJS.ProcessEnv {
  const variables = Object.entries(process.env);
  return Object.fromEntries(variables.filter(([name]) => !/^(STEADFAST|TEMPORAL)_/.test(name)));
}

function guard(child: ChildProcess): void {
  // On Windows, a child that is not detached ends with its parent.
  if (process.platform === 'win32') return;
  const watchdog = spawn('/bin/sh', ['-c', WATCHDOG, String(child.pid)], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  // Where there is no shell, only an orderly exit can end the server.
  watchdog.on('error', () => process.once('exit', () => child.kill('SIGKILL')));
  watchdog.stdin.on('error', () => {});
  child.on('exit', () => watchdog.stdin.end('\n'));
  unref(watchdog);
}

/** Lets this process end while the child runs. */
function unref(child: ChildProcess): void {
  child.unref();
  for (const pipe of child.stdio) (pipe as Partial<Socket> | null)?.unref?.();
}

/** The server prints its addresses when it is ready. */
function readAddresses(child: ChildProcess, path: string): Promise<Omit<Program, 'stop'>> {
  let timer: NodeJS.Timeout;
  const announced = new Promise<Omit<Program, 'stop'>>((resolve, reject) => {
    let greeting = '';
    let log = '';
    const fail = (what: string): void =>
      reject(new Error(`the test server "${path}" ${what}\n${log}`.trim()));
    timer = setTimeout(fail, START_TIMEOUT, 'is not ready after a minute');
    child.on('error', (error) => reject(cannotStart(path, error)));
    child.on('close', (code, signal) => fail(`has ended at its start (${signal ?? code})`));
    child.stderr?.on('data', (chunk) => (log = (log + chunk).slice(-LOG_MAX)));
    child.stdout?.on('data', (chunk) => {
      greeting += chunk;
      const address = /^gRPC: +(\S+)\s/m.exec(greeting)?.[1];
      const url = /^HTTP: +(\S+)\s/m.exec(greeting)?.[1];
      if (address && url) resolve({ address, url });
    });
  });
  return announced.finally(() => clearTimeout(timer));
}

function cannotStart(path: string, { code }: NodeJS.ErrnoException): Error {
  const problem = code === 'ENOENT' ? 'was not found' : `cannot be run (${code})`;
  const remedy =
    path === 'steadfast'
      ? `put it on the PATH, install Steadfast's npm package ${PACKAGE}, or set STEADFAST_BINARY`
      : 'the option "binary", or else STEADFAST_BINARY, must be the path of the program steadfast';
  return new Error(`the program "${path}" ${problem}: ${remedy}`);
}
