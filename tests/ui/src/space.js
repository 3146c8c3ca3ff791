// A new namespace for each test file, and raw calls to fill it. A test decides what its workers answer.

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Connection } from '@temporalio/client';
import { PATIENCE_MS } from './until.js';

export const ADDRESS = process.env.STEADFAST_ADDRESS ?? '127.0.0.1:7233';
/// Names that break pages which do not escape them.
export const HOSTILE = [`<b>"'&amp;`, 'a/b?c=d#e%2F', '..', '\u202eabc\n🦀', 'x'.repeat(900)];
/// Ids of workflows and activities that may not break anything, either.
export const HOSTILE_IDS = [
  '<script>alert(1)</script>', `quotes ' " \` and \\ slashes / // ?a=b#c%20&x`, 'right \u202eto left', '=1+1', '🦀'.repeat(200), 'x'.repeat(1000), 'two\nlines', ' ',
];
/// A search attribute of each type.
export const ATTRIBUTES = {
  Country: 'Keyword', Due: 'Datetime', Note: 'Text', OrderTotal: 'Double', Paid: 'Bool', Parcels: 'Int', Tags: 'KeywordList',
};
/// Their types, as the API numbers them.
const TYPES = { Text: 1, Keyword: 2, Int: 3, Double: 4, Bool: 5, Datetime: 6, KeywordList: 7 };
const identity = 'worker-1';
/// The longest that a server allows.
const workflowTaskTimeout = { seconds: 120 };

const json = (value, type) => ({
  metadata: { encoding: Buffer.from('json/plain'), ...(type && { type: Buffer.from(type) }) },
  data: Buffer.from(JSON.stringify(value)),
});

/// `attributes` has the search attributes of the namespace, with their types.
export async function space(name, attributes = {}) {
  const { TEMPORAL_API_KEY: key, TEMPORAL_TLS_SERVER_CA_CERT_PATH: ca } = process.env;
  const tls = ca && { serverRootCACertificate: readFileSync(ca), serverNameOverride: 'localhost' };
  const connection = await Connection.connect({ address: ADDRESS, connectTimeout: PATIENCE_MS, tls, metadata: key ? { authorization: `Bearer ${key}` } : {} });
  const service = connection.workflowService;
  const namespace = `${name}-${randomUUID().slice(0, 8)}`;
  await service.registerNamespace({ namespace, workflowExecutionRetentionPeriod: { seconds: 259_200 } });
  const searchAttributes = Object.fromEntries(Object.entries(attributes).map(([key, type]) => [key, TYPES[type]]));
  if (Object.keys(attributes).length) await connection.operatorService.addSearchAttributes({ namespace, searchAttributes });
  // The server wants a deadline for polls.
  const poll = (method, request) => connection.withDeadline(Date.now() + PATIENCE_MS, () => service[method]({ namespace, identity, ...request }));

  return {
    service,
    operator: connection.operatorService,
    namespace,
    poll,
    /// The path of a page in this namespace. The ids may have any characters.
    path: (page = '', ...ids) => [`/namespaces/${namespace}`, page, ...ids.map(encodeURIComponent)].filter(Boolean).join('/'),
    close: () => connection.close(),

    /// Starts a workflow with these search attributes.
    async start(workflowId, { type = 'OrderPayment', queue = 'orders', ...values } = {}) {
      const indexedFields = Object.fromEntries(Object.entries(values).map(([key, value]) => [key, json(value, attributes[key])]));
      const started = await service.startWorkflowExecution({
        namespace, workflowId, identity, workflowType: { name: type }, taskQueue: { name: queue }, requestId: randomUUID(), searchAttributes: { indexedFields },
        workflowTaskTimeout,
      });
      return started.runId;
    },

    /// Polls once as a worker, and answers the task with these commands, or with what they return for the task. Returns the
    /// task; empty if there was none.
    async work(commands = [], queue = 'orders', deployment) {
      const deploymentOptions = deployment && { ...deployment, workerVersioningMode: 2 };
      const task = await poll('pollWorkflowTaskQueue', { taskQueue: { name: queue }, deploymentOptions });
      if (task.taskToken?.length) {
        await service.respondWorkflowTaskCompleted({
          namespace, identity, taskToken: task.taskToken, deploymentOptions, versioningBehavior: deployment ? 1 : 0,
          commands: typeof commands === 'function' ? commands(task) : commands,
        });
      }
      return task;
    },

    async statuses(query) {
      const found = await service.listWorkflowExecutions({ namespace, query });
      return found.executions.map((row) => row.status);
    },

    async startActivity(activityId, { type = 'exportOrders', input = [], ...rest } = {}) {
      const started = await service.startActivityExecution({
        namespace, activityId, identity, activityType: { name: type }, taskQueue: { name: 'exports' }, requestId: randomUUID(),
        startToCloseTimeout: { seconds: 600 }, input: { payloads: input.map((value) => json(value)) }, ...rest,
      });
      return started.runId;
    },

    /// Takes the next activity and answers it.
    async workActivity(answer) {
      const { taskToken } = await poll('pollActivityTaskQueue', { taskQueue: { name: 'exports' } });
      if (!taskToken?.length) throw new Error('no activity came');
      const request = { namespace, taskToken, identity };
      if (answer.failure) await service.respondActivityTaskFailed({ ...request, failure: answer.failure });
      else if (answer.result !== undefined) await service.respondActivityTaskCompleted({ ...request, result: { payloads: [json(answer.result)] } });
    },

    async activityStatus(activityId) {
      const found = await service.describeActivityExecution({ namespace, activityId });
      return found.info.status;
    },

    schedule: (scheduleId, spec, { state, policies, type = 'Stock', queue = 'stock' } = {}) => {
      // A number that JavaScript would change.
      const input = { payloads: [{ ...json(0), data: Buffer.from('{"id": 9007199254740993}') }] };
      const startWorkflow = { workflowId: scheduleId, workflowType: { name: type }, taskQueue: { name: queue }, input, workflowTaskTimeout };
      return service.createSchedule({ namespace, scheduleId, requestId: randomUUID(), schedule: { spec, state, policies, action: { startWorkflow } } });
    },

    describe: async (scheduleId) => service.describeSchedule({ namespace, scheduleId }),
  };
}

/// Commands of workers. The numbers are those of the API's CommandType.
export const COMPLETE = [{ commandType: 4, completeWorkflowExecutionCommandAttributes: {} }];
export const fail = (message) => [{
  commandType: 5,
  failWorkflowExecutionCommandAttributes: { failure: { message, applicationFailureInfo: { type: 'CardDeclined', nonRetryable: true } } },
}];
export const startChild = (workflowId) => [{
  commandType: 11,
  startChildWorkflowExecutionCommandAttributes: { workflowId, workflowType: { name: 'Shipment' }, taskQueue: { name: 'shipments' }, workflowTaskTimeout },
}];
/// Schedules an activity that a test answers with `workActivity`.
export const runActivity = (retryPolicy) => [{
  commandType: 1,
  scheduleActivityTaskCommandAttributes: {
    activityId: 'a', activityType: { name: 'reserveStock' }, taskQueue: { name: 'exports' }, startToCloseTimeout: { seconds: 3600 }, retryPolicy,
  },
}];
