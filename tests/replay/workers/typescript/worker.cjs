// A worker of the TypeScript SDK that interprets the programs of ../../changes.py. ../../deploys.py lists its variables.
// Its argument is the file that bundle.cjs has written.

const { randomBytes } = require('node:crypto');
const { readFileSync } = require('node:fs');
const { Payload } = require('@temporalio/proto').temporal.api.common.v1;
const { NativeConnection, Worker } = require('@temporalio/worker');
const activities = require('../activities.cjs');

const ENCODING = Buffer.from('binary/reversed');
const NONCE_BYTES = 8;

function encode(payload) {
  const data = Buffer.concat([randomBytes(NONCE_BYTES), Payload.encode(payload).finish().reverse()]);
  return { metadata: { encoding: ENCODING }, data };
}

function decode(payload) {
  if (!ENCODING.equals(payload.metadata.encoding)) return payload;
  return Payload.decode(Buffer.from(payload.data.subarray(NONCE_BYTES)).reverse());
}

const codec = { encode: async (payloads) => payloads.map(encode), decode: async (payloads) => payloads.map(decode) };

async function main({ env, argv }) {
  globalThis.settings = { programs: JSON.parse(readFileSync(env.PROGRAMS, 'utf8')), encodesFailures: env.CODEC === 'failures' };
  // The sandbox can read no files. The SDK's version must stay in the first line, and a new line would shift the source map.
  const code = readFileSync(argv[2], 'utf8').replace('\n', () => `\nglobalThis.settings = ${JSON.stringify(globalThis.settings)};`);
  const worker = await Worker.create({
    connection: await NativeConnection.connect({ address: env.TEMPORAL_ADDRESS }),
    namespace: env.TEMPORAL_NAMESPACE,
    taskQueue: env.TASK_QUEUE,
    workflowBundle: { code },
    activities,
    dataConverter: { payloadCodecs: env.CODEC ? [codec] : [], failureConverterPath: require.resolve('./failures.cjs') },
    workflowFailureErrorTypes: env.FAIL_ON_NONDETERMINISM ? { '*': ['NondeterminismError'] } : {},
  });
  await worker.run();
}

main(process);
