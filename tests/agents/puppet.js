// A worker whose workflow publishes what it is told. Its arguments are the server and the task queue.
import { fileURLToPath } from 'node:url';
import { NativeConnection, Worker } from '@temporalio/worker';

const [address, taskQueue] = process.argv.slice(2);
const worker = await Worker.create({
  connection: await NativeConnection.connect({ address }),
  taskQueue,
  workflowsPath: fileURLToPath(new URL('puppet_workflow.js', import.meta.url)),
  // A busy machine then does not look like a deadlock.
  debugMode: true,
});
await worker.run();
