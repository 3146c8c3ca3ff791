'use strict';
// The servers that a test starts for itself.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { resolve } = require('node:path');
const { until } = require('./time');

/** The input of this script ends when the test's process does, for whatever reason. */
const WATCHDOG = 'trap "" HUP INT TERM; read -r _; kill -9 "$1"';

function binary() {
  if (!process.env.STEADFAST_BINARY) throw new Error('STEADFAST_BINARY must name the server: start the test through tests/run');
  return resolve(process.env.STEADFAST_BINARY);
}

/** Like `spawn`, but the child ends with this process, even if that is killed. */
function spawnGuarded(program, args, options) {
  // By default, Bun passes on the environment that it was started with.
  const child = spawn(program, args.map(String), { env: process.env, ...options });
  if (child.pid !== undefined) {
    const watchdog = spawn('sh', ['-c', WATCHDOG, 'sh', String(child.pid)], { stdio: ['pipe', 'ignore', 'ignore'] });
    child.once('exit', () => watchdog.kill('SIGKILL'));
  }
  return child;
}

class Server {
  /** The standard output, where the server prints its addresses when it is ready. */
  greeting = '';
  #log = '';
  #spawn;
  #child;
  #closed;

  constructor(program, args, cwd) {
    this.#spawn = () => spawnGuarded(program, args, { cwd });
  }

  /** The gRPC port, as HOST:PORT. */
  get address() {
    return this.#announced('gRPC');
  }

  /** The HTTP port. */
  get url() {
    return this.#announced('HTTP');
  }

  get ui() {
    return this.#announced('Web UI');
  }

  /** The standard error of all its starts. */
  get log() {
    return this.#log;
  }

  async start() {
    this.greeting = '';
    this.#child = this.#spawn();
    await once(this.#child, 'spawn');
    this.#closed = once(this.#child, 'close');
    this.#child.stdout.on('data', (chunk) => (this.greeting += chunk));
    this.#child.stderr.on('data', (chunk) => {
      this.#log += chunk;
      process.stderr.write(chunk);
    });
    try {
      await until(() => this.#announced('Access') || this.#hasEnded(), 'the start of the server');
    } finally {
      if (!this.#announced('Access')) await this.kill();
    }
  }

  /** Shuts it down in order. Like `kill`, this fails if the server has panicked, or has ended by itself. */
  stop() {
    return this.#end('SIGTERM');
  }

  kill() {
    return this.#end('SIGKILL');
  }

  /** Kills it, and starts it with the same flags. It only keeps the ports and the database that these name. */
  async restart() {
    await this.kill();
    await this.start();
  }

  #announced(name) {
    return new RegExp(`^${name}: +(\\S+)`, 'm').exec(this.greeting)?.[1];
  }

  #hasEnded() {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  async #end(signal) {
    const hasCrashed = this.#hasEnded() && !this.#child.killed;
    this.#child.kill(signal);
    try {
      await until(() => this.#hasEnded(), 'the end of the server');
    } finally {
      this.#child.kill('SIGKILL');
    }
    const [code, fatalSignal] = await this.#closed;
    if (this.#log.includes('panicked')) throw new Error(`the server has panicked:\n${this.#log}`);
    if (hasCrashed) throw new Error(`the server has ended by itself (${code ?? fatalSignal}):\n${this.#log}`);
  }
}

/** Starts `steadfast dev`, and returns when it is ready. Unless the flags say otherwise, it has free ports and no database file. */
async function startServer(flags = [], { program = binary(), cwd } = {}) {
  const store = flags.some((flag) => ['-f', '--db-filename', '--store'].includes(flag)) ? [] : ['--in-memory'];
  const port = flags.includes('--port') ? [] : ['--port', '0'];
  const server = new Server(program, ['dev', ...store, ...port, ...flags], cwd);
  await server.start();
  return server;
}

module.exports = { binary, spawnGuarded, startServer };
