/** The worker's process. It prints `ready` when it polls. */
import { fileURLToPath } from 'node:url';
import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import { TASK_QUEUE } from '../chat.js';
import { readSettings } from '../settings.js';
import { createActivities } from './activities.js';
import { endpointModel } from './endpoint-model.js';
import { scriptedModel } from './scripted-model.js';

const { server, endpoint, data } = readSettings();
if (!server || !data) throw new Error('the worker needs --address, --http-address and --data');

// The SDK would report each poll that fails while the server restarts.
Runtime.install({ logger: new DefaultLogger('ERROR'), telemetryOptions: { logging: { filter: { core: 'ERROR', other: 'ERROR' }, forward: {} } } });
const connection = await NativeConnection.connect({ address: server.address }).catch(() => {
  console.error(`The worker cannot reach the server at ${server.address}.`);
  process.exit(1);
});
const worker = await Worker.create({
  connection,
  namespace: server.namespace,
  taskQueue: TASK_QUEUE,
  workflowBundle: { codePath: fileURLToPath(new URL('../bundle.js', import.meta.url)) },
  activities: createActivities(server, endpoint ? endpointModel(endpoint) : scriptedModel, data),
  // If a worker dies, another one gets its chats after this time, in place of ten seconds.
  stickyQueueScheduleToStartTimeout: '1s',
});
console.log('ready');
await worker.run();
