import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import * as activities from './activities.js';
import { namespace, server, taskQueue, workflowsPath } from './settings.js';

Runtime.install({ logger: new DefaultLogger('WARN') });
const connection = await NativeConnection.connect(server);
const worker = await Worker.create({ connection, namespace, taskQueue, workflowsPath, activities });
await worker.run();
