// Suites whose tests share a server and run side by side.

import { once } from 'node:events';
import { after, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { spawnGuarded, withTimeWindow } from '../../../tests/shared/node/index.js';
import { startServer } from './server.js';
import { Stage } from './stage.js';

export { gate, raise, until, untilAborted } from './stage.js';

/** `define` gets a function like `it`, whose tests get a stage. `settings` are dynamic settings of the server. */
export function suite(title, define, settings) {
  describe(title, { concurrency: 8 }, () => {
    let server;
    after(async () => (await server)?.kill());
    const play = async (test, scale) => {
      const stage = new Stage(await (server ??= startServer(settings)), scale);
      try {
        await test(stage);
      } finally {
        await stage.end();
      }
    };
    define((name, test) =>
      it(name, { timeout: 120_000 }, () => withTimeWindow(name, (scale) => play(test, scale))));
  });
}

/** Runs a file of programs/ in the runtime of the test, on the stage's server and task queue. */
export function launch(stage, file, ...args) {
  const path = fileURLToPath(new URL(`programs/${file}`, import.meta.url));
  const child = spawnGuarded(process.execPath, [path, stage.id, ...args], {
    env: { ...process.env, STEADFAST_ADDRESS: stage.server.address },
  });
  const program = {
    child,
    stdout: '',
    stderr: '',
    exited: once(child, 'close').then(([code]) => code),
  };
  child.stdout.on('data', (chunk) => (program.stdout += chunk));
  child.stderr.on('data', (chunk) => (program.stderr += chunk));
  stage.defer(() => child.kill('SIGKILL'));
  return program;
}

/** Like `suite`, for workers of these editions. */
export function suiteIn(editions, title, define, settings) {
  const defineAll = (it) => {
    for (const edition of editions) {
      define((name, test) =>
        it(`${name} (edition ${edition})`, (stage) => test(Object.assign(stage, { edition }))));
    }
  };
  suite(title, defineAll, settings);
}
