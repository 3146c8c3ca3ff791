'use strict';
const { Client, Connection } = require('@temporalio/client');
const { DefaultLogger, NativeConnection, Runtime, Worker } = require('@temporalio/worker');

const pollers = (behavior) => ({ workflowTaskPollerBehavior: behavior, activityTaskPollerBehavior: behavior });
const WORKER_OPTIONS = {
  'no-eager-activities': { maxEagerActivityReservationsPerWorkflowTask: 0 },
  'no-cache': { maxCachedWorkflows: 0 },
  'no-reuse-v8-context': { reuseV8Context: false },
  '20-pollers': pollers({ type: 'simple-maximum', maximum: 20 }),
  autoscaling: pollers({ type: 'autoscaling' }),
};

async function serve(address, step, settings) {
  Runtime.install({ logger: new DefaultLogger('WARN') });
  const connection = await NativeConnection.connect({ address, ...(settings.includes('no-gzip') && { grpcCompression: { codec: 'none' } }) });
  const options = { connection, taskQueue: 'bench', workflowsPath: require.resolve('./workflows'), activities: { step } };
  const worker = await Worker.create(Object.assign(options, ...settings.map((setting) => WORKER_OPTIONS[setting])));
  void worker.run();
  return connection;
}

module.exports = async ({ role, address, step, settings }) => {
  const has = (setting) => settings.includes(setting);
  const ofWorker = role !== 'caller' && (await serve(address, step, settings));
  const requestEagerStart = has('eager-start');
  const isShared = requestEagerStart || has('one-connection');
  const client = new Client({ connection: isShared ? ofWorker : await Connection.connect({ address }) });
  const type = has('local-activity') ? 'local' : 'remote';
  return (workflowId, input) => client.workflow.execute(type, { workflowId, taskQueue: 'bench', args: [input], requestEagerStart });
};
