// Records the history of each scene that has none. It never replaces one, because old histories must replay for ever.
//
// To add one, add a scene to scenes.js, and run `tests/run node clients/workflows/test/recorded/record.js`.

import { existsSync, writeFileSync } from 'node:fs';
import { startServer } from '../server.js';
import { Stage, until } from '../stage.js';
import { activities, scenes } from './scenes.js';

/** Leaves out what names this machine. */
function anonymous(key, value) {
  if (key === 'stackTrace') return value.split('\n')[0];
  return key === 'identity' ? '1@worker' : value;
}

async function record(server, { code, args, play, edition }, file) {
  const stage = Object.assign(new Stage(server), { edition });
  const handle = await stage.start(
    (ctx, ...input) => code(stage, ctx, ...input),
    { args },
    { activities },
  );
  await play?.(stage, handle);
  await until(async () => (await stage.http('')).workflowExecutionInfo.closeTime);
  const { history } = await stage.http('/history?noPayloadShorthand');
  writeFileSync(
    file,
    `{"events": [\n${history.events.map((event) => JSON.stringify(event, anonymous)).join(',\n')}\n]}\n`,
  );
  await stage.end();
}

const server = await startServer();
try {
  for (const [name, scene] of Object.entries(scenes)) {
    const file = new URL(`${name}.json`, import.meta.url);
    if (existsSync(file)) continue;
    await record(server, scene, file);
    console.log(`recorded ${name}`);
  }
} finally {
  await server.stop();
}
