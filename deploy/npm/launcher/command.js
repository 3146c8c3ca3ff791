#!/usr/bin/env node
// Runs the server with this process's arguments, streams and signals, and ends as it does.

const { spawn } = require('node:child_process');
const { constants } = require('node:os');
const { isatty } = require('node:tty');
const { binaryPath } = require('./index.js');

/** Ctrl-C comes from the terminal, and at once again from npx. The server would take the second as "do not wait". */
const ECHO_MS = 250;

/** @param {import('node:child_process').ChildProcess} server */
function passSignals(server) {
  // In its own session, the server takes SIGHUP as a reload, and would outlive a terminal that closes.
  const hangup = [0, 1, 2].some(isatty) ? 'SIGTERM' : 'SIGHUP';
  for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGQUIT', 'SIGHUP'])) {
    let last = -Infinity;
    process.on(signal, () => {
      if (performance.now() - last < ECHO_MS) return;
      last = performance.now();
      server.kill(signal === 'SIGHUP' ? hangup : signal);
    });
  }
}

/**
 * SIGKILL cannot be passed on. So a shell waits for a line from this process, and stops the server if the pipe closes without one.
 * @param {import('node:child_process').ChildProcess} server
 */
function guard(server) {
  const shell = spawn('/bin/sh', ['-c', `read -r line || kill ${server.pid}`], { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  // The server also works where there is no shell.
  shell.on('error', () => {});
  shell.stdin.on('error', () => {});
  server.on('exit', () => shell.stdin.end('\n'));
}

/** A Windows console also sends its events to the server, so this process only has to wait until the server has stopped. */
function ignoreConsoleEvents() {
  for (const signal of ['SIGINT', 'SIGBREAK', 'SIGHUP']) process.on(signal, () => {});
}

/** @param {unknown} error */
function fail(error) {
  console.error(`steadfast-server: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}

try {
  // On Unix it is detached, so that a signal for the process group reaches the server only once.
  // On Windows, a child that is not detached shares the console, and ends with this process.
  const isWindows = process.platform === 'win32';
  const server = spawn(binaryPath(), process.argv.slice(2), { stdio: 'inherit', detached: !isWindows });
  server.on('error', fail);
  server.on('exit', (code, signal) => (process.exitCode = signal ? 128 + constants.signals[signal] : (code ?? 1)));
  if (isWindows) {
    ignoreConsoleEvents();
  } else {
    if (server.pid) guard(server);
    passSignals(server);
  }
} catch (error) {
  fail(error);
}
