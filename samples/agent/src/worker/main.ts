/** The worker's process. It prints `ready` when it polls. */
import { fileURLToPath } from 'node:url';
import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import { TASK_QUEUE } from '../chat.js';
import { readSettings } from '../settings.js';
import { createActivities } from './activities.js';
import { endpointModel } from './endpoint-model.js';
import { haltingModel, scriptedModel } from './scripted-model.js';

const { server, endpoint, data, check } = readSettings();
if (!server || !data) throw new Error('the worker needs --address, --http-address and --data');
const scripted = check ? haltingModel : scriptedModel;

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
  activities: createActivities(server, endpoint ? endpointModel(endpoint) : scripted, data),
  // If a worker dies, another one gets its chats after this time, in place of ten seconds.
  stickyQueueScheduleToStartTimeout: '1s',
  // By default, the SDK holds heartbeats back for four of their five seconds. A short stall would then begin the answer again.
  maxHeartbeatThrottleInterval: '1s',
});
console.log('ready');
await worker.run();
