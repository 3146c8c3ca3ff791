import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { Client, Connection } from '@temporalio/client';
import { DefaultLogger, NativeConnection, Runtime } from '@temporalio/worker';
import { type Server, startServer } from '../../../../shared/node';
import { PATIENCE_MS, Stage, unique, until } from '../stage';
import { agent, finishAgent } from '../workflows';
import type { AgentActivities } from '../workflows';

const stage = new Stage();
let server: Server | undefined;

before(async () => {
  server = await startServer(['--headless', '--dynamic-config-value', `limit.blobSize.error=${32 << 20}`]);
  const { address } = server;
  Runtime.install({ logger: new DefaultLogger('ERROR') });
  // Unlike a worker, a client takes only 4 MiB by default.
  const channelArgs = { 'grpc.max_receive_message_length': 128 << 20 };
  stage.client = new Client({ connection: await Connection.connect({ address, channelArgs, connectTimeout: PATIENCE_MS }) });
  // A debug build needs seconds for each 20 MB of gzip.
  stage.native = await NativeConnection.connect({ address, grpcCompression: { codec: 'none' } });
});
after(() => stage.close().finally(() => server?.kill()));

const digest = (messages: string[]) => createHash('sha256').update(messages.join('')).digest('hex');

/** One worker runs an agent until it waits, and another one ends it. */
async function runOnTwoWorkers(resultSizes: number[]): Promise<void> {
  const results: string[] = [];
  const activities: AgentActivities = {
    callModel: async (messages) => digest(messages),
    callTool: async (size) => results[results.push(randomBytes(size / 2).toString('hex')) - 1],
  };
  // Without debug mode, the SDK fails a workflow task after 5 s. On a busy machine, converting 20 MB can take that long.
  const options = { activities, taskQueue: unique('queue'), debugMode: true };
  const handle = await stage.start(agent, options.taskQueue, { args: [resultSizes] });
  await stage.withWorker(options, () => until(async () => (await handle.describe()).memo?.waits));
  await handle.signal(finishAgent);
  assert.equal(await stage.withWorker(options, () => handle.result()), digest(results));

  const events = await stage.events(handle.workflowId);
  const inputs = events.flatMap((event) => event.activityTaskScheduledEventAttributes?.input?.payloads ?? []);
  assert.equal(digest(JSON.parse(Buffer.from(inputs.at(-1)?.data ?? []).toString())), digest(results));
  assert(!events.some((event) => event.workflowTaskFailedEventAttributes));
}

test('a new worker replays a long agent', () => runOnTwoWorkers([400_000, ...Array<number>(20).fill(5000)]));

test('a result of 20 MB becomes the input of the next activity', () => runOnTwoWorkers([20_000_000]));
