'use strict';
// What an application needs around it. All of it ends with the test.
const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const { chownSync, mkdtempSync, rmSync } = require('node:fs');
const http = require('node:http');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { startRedis } = require('../../clients/bullmq/test/support');
const { freePort, spawnGuarded, until } = require('../shared/node');

/** PostgreSQL refuses to run as root. This is the user `nobody`. */
const OWNER = process.getuid() === 0 ? { uid: 65534, gid: 65534, cwd: '/' } : {};

const program = (name) => join(process.env.POSTGRES_BIN ?? '', name);

/** Returns its port. The user `postgres` needs no password. */
async function startPostgres(t) {
  const [folder, port] = [mkdtempSync(join(tmpdir(), 'postgres-')), await freePort()];
  if (OWNER.uid) chownSync(folder, OWNER.uid, OWNER.gid);
  execFileSync(program('initdb'), ['-D', folder, '--no-sync', '--no-locale', '-E', 'UTF8', '-A', 'trust', '-U', 'postgres'], OWNER);
  const child = spawnGuarded(program('postgres'), ['-D', folder, '-F', '-h', '127.0.0.1', '-p', port, '-k', ''], OWNER);
  const closed = once(child, 'close');
  t.after(async () => {
    child.kill('SIGQUIT');
    await closed;
    rmSync(folder, { recursive: true });
  });
  let log = '';
  child.stderr.on('data', (text) => (log += text));
  await until(() => {
    if (child.exitCode !== null) throw new Error(`PostgreSQL has ended: ${log}`);
    return log.includes('ready to accept');
  }, 'the start of PostgreSQL');
  return port;
}

/** Returns the rows as lines. */
function query(port, statement) {
  const output = execFileSync(program('psql'), ['-XAt', '-c', statement, `postgres://postgres@127.0.0.1:${port}`], { encoding: 'utf8' });
  return output.split('\n').filter(Boolean);
}

/** Returns its port. */
async function startRedisOnPort(t) {
  const port = await freePort();
  t.after((await startRedis('--bind', '127.0.0.1', '--port', port)).stop);
  return port;
}

/** Each piece of work asks this server for `/KIND/ID`, so that the test counts outside the application and its queue. */
async function startLedger(t) {
  const [runs, held] = [[], new Map()];
  const server = http.createServer((request, response) => {
    const [, kind, id] = request.url.split('/');
    runs.push({ kind, id });
    if (held.has(kind)) held.get(kind).push(response);
    else response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return {
    url: `http://127.0.0.1:${server.address().port}`,
    /** The id of each run that has begun. */
    runsOf: (kind) => runs.filter((run) => run.kind === kind).map((run) => run.id),
    /** Work of this kind stays active until `release`. */
    hold: (kind) => held.set(kind, []),
    release(kind) {
      for (const response of held.get(kind)) response.end();
      held.delete(kind);
    },
  };
}

module.exports = { query, startLedger, startPostgres, startRedisOnPort };
