'use strict';
// Compares BullMQ on Steadfast with BullMQ on Redis (docs/internals/bullmq-compatibility.md#the-test). It exits with 1 after an unlisted difference.
//
//   node main.js [--server BINARY] [--library PACKAGE] [--from SEED] [--count N] [--profile NAME] [--no-shrink] [--replay SEQUENCE]
//
// Without --server, it uses the server at STEADFAST_HTTP_ADDRESS.
const { parseArgs } = require('node:util');
const { startServer } = require('../../../../tests/shared/node');
const { url } = require('../support');
const { openBackends } = require('./backends');
const { play } = require('./play');
const { PROFILES } = require('./profiles');
const { describe, explain, search } = require('./search');

const text = { type: 'string' };
const options = { server: text, library: text, from: { ...text, default: '0' }, count: { ...text, default: '5000' }, profile: text, replay: text, 'no-shrink': { type: 'boolean' } };

async function replay(backends, sequence) {
  const [{ known, fault }] = await play(backends, [sequence]);
  console.log(fault ? describe(sequence, fault) : `No unlisted difference. Listed ones: ${known.join(', ') || 'none'}`);
  return !fault;
}

async function searchAndReport(backends, values) {
  const [from, count] = [Number(values.from), Number(values.count)];
  if (!Number.isInteger(from) || from < 0 || !Number.isInteger(count) || count < 1) throw new Error('--from and --count must be whole numbers');
  if (values.profile && !PROFILES[values.profile]) throw new Error(`--profile must be one of ${Object.keys(PROFILES).join(', ')}`);
  const { compared, known, faults } = await search(backends, { from, count, profile: values.profile });
  for (const [name, times] of [...known].sort()) console.log(`listed: ${name} (${times} sequences)`);
  for (const [kind, found] of faults) {
    console.log(`NOT LISTED: ${kind} (${found.seeds.length} sequences, such as the seeds ${found.seeds.slice(0, 5)})`);
    console.log(values['no-shrink'] ? describe(found.sequence, found.fault) : await explain(backends, found));
  }
  console.log(`${count} sequences, ${compared} steps compared, ${[...faults.values()].flatMap(({ seeds }) => seeds).length} with an unlisted difference`);
  return faults.size === 0;
}

async function main() {
  const { values } = parseArgs({ options });
  const server = values.server && (await startServer(['--headless', '--log-level', 'error'], { program: values.server }));
  const backends = await openBackends(server?.url ?? url, values.library);
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => Promise.all([backends.close(), server?.kill()]).then(() => process.exit(1)));
  try {
    process.exitCode = (await (values.replay ? replay(backends, JSON.parse(values.replay)) : searchAndReport(backends, values))) ? 0 : 1;
  } finally {
    await Promise.all([backends.close(), server?.kill()]);
  }
}

main();
