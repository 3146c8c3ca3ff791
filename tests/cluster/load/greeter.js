// A worker of the TypeScript SDK for the activity `greet`, which also calls the server with the keep-alive of the manual.
const { Connection } = require('@temporalio/client');
const { DefaultLogger, NativeConnection, Runtime, Worker } = require('@temporalio/worker');

const channelArgs = { 'grpc.keepalive_time_ms': 2000, 'grpc.keepalive_timeout_ms': 2000 };

async function main(taskQueue, workerAddress, clientAddress) {
  Runtime.install({ logger: new DefaultLogger('ERROR') });
  process.stdin.resume().on('end', () => process.kill(process.pid, 'SIGKILL'));
  const client = await Connection.connect({ address: clientAddress, channelArgs });
  const greet = async () => (await client.workflowService.describeNamespace({ namespace: 'default' })).namespaceInfo.name;
  const connection = await NativeConnection.connect({ address: workerAddress });
  await (await Worker.create({ connection, taskQueue, activities: { greet } })).run();
}

main(...process.argv.slice(2));
