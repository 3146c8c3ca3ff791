'use strict';
// Runs the processes of an application that `tests/prepare applications` has installed.
const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { once } = require('node:events');
const { createWriteStream, mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join, resolve } = require('node:path');
const { promisify } = require('node:util');
const { Redis } = require('ioredis');
const { scene, url } = require('../../clients/bullmq/test/support');
const { freePort, spawnGuarded, until } = require('../shared/node');
const { startLedger, startPostgres, startRedisOnPort } = require('./services');

const TARGET = resolve(__dirname, '../../target');
/** These programs load thousands of files, and their first start makes hundreds of tables. */
const START_MS = 300_000;

/**
 * An application has two processes, with the roles `main` and `worker`. A subclass says:
 *
 * - `command(role)`, `settings(role, port)`: the arguments for Node.js, and the variables.
 * - `healthPath`: where a process answers when it is ready.
 * - `submit(kind, id)`: makes the main process add one piece of work to `queue`, which has a `prefix` and a `name`.
 * - `checkFeatures()`: what else must hold after a batch of work, on Redis and on Steadfast.
 */
class Application {
  /** The output of all its processes. It is also in the file `test.log` of its folder. */
  log = '';
  isMoved = false;
  /** What the copy needs beyond `--redis` and `--close`. */
  copyFlags = [];
  /** Whether the jobs of a killed worker run again. */
  repeatsKilledWork = true;
  #processes = new Map();
  #logFile;
  #home;
  #movedQueue;

  constructor(name) {
    this.folder = join(TARGET, 'applications', name);
  }

  async setUp(t) {
    this.#home = mkdtempSync(join(tmpdir(), 'application-'));
    this.#logFile = createWriteStream(join(this.folder, 'test.log'));
    t.after(async () => {
      await Promise.all([...this.#processes.keys()].map((role) => this.stop(role, 'SIGKILL')));
      rmSync(this.#home, { recursive: true });
    });
    [this.postgresPort, this.redisPort, this.ledger] = await Promise.all([startPostgres(t), startRedisOnPort(t), startLedger(t)]);
    this.ports = { main: await freePort(), worker: await freePort() };
    this.redisUrl = `redis://127.0.0.1:${this.redisPort}`;
    this.#movedQueue = scene(t).queueOf(this.queue.name, { prefix: this.queue.prefix });
  }

  /** None of the user's variables reach the application, and it has a home of its own. */
  #options(variables) {
    const env = {
      PATH: `${TARGET}/programs/node-24/bin:${process.env.PATH}`,
      HOME: this.#home,
      NODE_OPTIONS: `--require ${JSON.stringify(require.resolve('./loopback-only'))}`,
      NODE_COMPILE_CACHE: join(TARGET, 'applications/compile-cache'),
      STEADFAST_URL: url,
    };
    return { cwd: this.folder, env: { ...env, ...variables } };
  }

  #note(source, text) {
    const lines = String(text).replace(/^(?=.)/gm, `${source}: `);
    this.log += lines;
    this.#logFile.write(lines);
  }

  /** Since the copy. On Redis, an application has errors of its own, such as a write during its stop. */
  linesWith(pattern) {
    const sinceCopy = this.log.slice(this.log.indexOf('\nnpx: Copied '));
    return [...new Set(sinceCopy.split('\n').filter((line) => pattern.test(line)))];
  }

  /** Runs a command in its folder, and fails unless that exits with 0. Returns the output. */
  async run(program, args, variables) {
    const { stdout, stderr } = await promisify(execFile)(program, args, this.#options(variables));
    this.#note(program, stdout + stderr);
    return stdout;
  }

  async start(role) {
    const flag = this.isMoved ? ['--import', 'steadfast-bullmq/register'] : [];
    const child = spawnGuarded('node', [...flag, ...this.command(role)], this.#options(this.settings(role, this.ports[role])));
    this.#processes.set(role, { child, exited: once(child, 'exit') });
    for (const output of [child.stdout, child.stderr]) output.on('data', (text) => this.#note(role, text));
    const isReady = () => {
      assert.equal(child.exitCode ?? child.signalCode, null, `the ${role} has ended:\n${this.log.slice(-4000)}`);
      return fetch(`http://127.0.0.1:${this.ports[role]}${this.healthPath}`).then((response) => response.ok, () => false);
    };
    await until(isReady, `the start of the ${role}`, START_MS);
  }

  async stop(role, signal = 'SIGTERM') {
    const { child, exited } = this.#processes.get(role);
    this.#note('test', `${signal} for the ${role}\n`);
    child.kill(signal);
    await until(() => child.exitCode !== null || child.signalCode !== null, `the end of the ${role}`);
    await exited;
    this.#processes.delete(role);
  }

  /** The jobs that wait or are active in its `queue`, wherever that is now. */
  async unfinishedJobs() {
    if (this.isMoved) return this.#movedQueue.getJobCountByTypes('active', 'prioritized', 'waiting');
    const [redis, key] = [new Redis(this.redisUrl), `${this.queue.prefix}:${this.queue.name}`];
    try {
      const counts = await redis.multi().llen(`${key}:active`).zcard(`${key}:prioritized`).llen(`${key}:wait`).exec();
      return counts.reduce((sum, [, count]) => sum + count, 0);
    } finally {
      redis.disconnect();
    }
  }

  /** The steps 2 and 4 of docs/migrate/from-bullmq.md. Returns the output. */
  copy(...flags) {
    const offline = { npm_config_offline: 'true', npm_config_update_notifier: 'false' };
    return this.run('npx', ['steadfast-bullmq-copy', '--redis', this.redisUrl, ...flags], offline);
  }

  /** Calls the main process, and fails unless that succeeds. */
  async call(path, { method = 'POST', body, headers } = {}) {
    const request = { method, body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...headers } };
    const response = await fetch(`http://127.0.0.1:${this.ports.main}${path}`, request);
    if (!response.ok) assert.fail(`${path} has answered ${response.status}: ${await response.text()}`);
    return response;
  }
}

module.exports = { Application };
