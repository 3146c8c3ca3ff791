// The methods of the API that this package calls, with their requests and responses.

import {
  activityTask,
  command,
  empty,
  execution,
  failure,
  history,
  milliseconds,
  named,
  payloadMap,
  payloads,
  query,
  queryResult,
  sdkMetadata,
  searchAttributes,
  taskQueue,
  workflowTask,
} from './messages.js';
import {
  type Message,
  type Of,
  bool,
  bytes,
  int,
  map,
  message,
  repeated,
  string,
} from './protobuf.js';

const poll = message({
  namespace: [1, string],
  taskQueue: [2, taskQueue],
  identity: [3, string],
  workerInstanceKey: [8, string],
});
const historyPage = message({ history: [1, history], nextPageToken: [3, bytes] });
const streamWrite = {
  namespace: [1, string],
  stream: [2, message({ workflowId: [1, string], runId: [6, string], name: [7, string] })],
  contentType: [3, string],
} as const;
const logLine = message({
  time: [1, milliseconds],
  level: [2, string],
  message: [3, string],
  step: [4, string],
  stepId: [5, string],
  attempt: [6, int],
});
const sender = { identity: [3, string], namespace: [4, string] } as const;

const start = {
  namespace: [1, string],
  workflowId: [2, string],
  workflowType: [3, named],
  taskQueue: [4, named],
  input: [5, payloads],
  workflowExecutionTimeout: [6, milliseconds],
  workflowTaskTimeout: [8, milliseconds],
  identity: [9, string],
  requestId: [10, string],
  workflowIdReusePolicy: [11, int],
  workflowStartDelay: [20, milliseconds],
} as const;
const scheduleId = { namespace: [1, string], scheduleId: [2, string] } as const;
const schedule = message({
  spec: [
    1,
    message({
      interval: [2, repeated(message({ interval: [1, milliseconds] }))],
      cronString: [8, repeated(string)],
      timezoneName: [10, string],
    }),
  ],
  action: [
    2,
    message({
      startWorkflow: [
        1,
        message({
          workflowId: [1, string],
          workflowType: [2, named],
          taskQueue: [3, named],
          input: [4, payloads],
          workflowExecutionTimeout: [5, milliseconds],
          workflowTaskTimeout: [7, milliseconds],
          searchAttributes: [12, searchAttributes],
        }),
      ],
    }),
  ],
  policies: [3, message({ overlapPolicy: [1, int] })],
  state: [4, message({ notes: [1, string], paused: [2, bool] })],
});
const scheduleWrite = {
  ...scheduleId,
  schedule: [3, schedule],
  identity: [5, string],
  requestId: [6, string],
} as const;

/** gRPC's status of a refusal. Its detail is a PermissionDeniedFailure, if the code says so. */
export const denial = message({
  details: [3, message({ value: [2, message({ reason: [1, string] })] })],
});

const WORKFLOW_SERVICE = 'temporal.api.workflowservice.v1.WorkflowService';
/** The server's own service, which Temporal's server lacks. */
export const STEADFAST_SERVICE = 'steadfast.api.v1.SteadfastService';

const rpc = <Request, Response>(
  request: Message<Request>,
  response: Message<Response>,
  service: string = WORKFLOW_SERVICE,
) => ({
  service,
  request,
  response,
});

export const rpcs = {
  DescribeNamespace: rpc(
    message({ namespace: [1, string] }),
    message({
      namespaceInfo: [
        1,
        message({ data: [5, map(string)], limits: [8, message({ blobSizeLimitError: [1, int] })] }),
      ],
    }),
  ),
  StartWorkflowExecution: rpc(
    message({
      ...start,
      searchAttributes: [15, searchAttributes],
      header: [16, payloadMap],
      requestEagerExecution: [17, bool],
    }),
    message({ runId: [1, string], eagerWorkflowTask: [2, workflowTask] }),
  ),
  SignalWithStartWorkflowExecution: rpc(
    message({
      ...start,
      signalName: [12, string],
      signalInput: [13, payloads],
      searchAttributes: [18, searchAttributes],
      header: [19, payloadMap],
    }),
    message({ runId: [1, string], started: [2, bool] }),
  ),
  TerminateWorkflowExecution: rpc(
    message({
      namespace: [1, string],
      workflowExecution: [2, execution],
      reason: [3, string],
      identity: [5, string],
      firstExecutionRunId: [6, string],
    }),
    empty,
  ),
  CreateSchedule: rpc(message(scheduleWrite), empty),
  UpdateSchedule: rpc(message({ ...scheduleWrite, conflictToken: [4, bytes] }), empty),
  DescribeSchedule: rpc(
    message(scheduleId),
    message({ schedule: [1, schedule], conflictToken: [5, bytes] }),
  ),
  DeleteSchedule: rpc(message({ ...scheduleId, identity: [3, string] }), empty),
  PollBufferedEvents: rpc(
    message({
      namespace: [1, string],
      workflowId: [2, string],
      runId: [3, string],
      startedEventId: [4, int],
      waits: [5, bool],
    }),
    message({ hasEvents: [1, bool] }),
    STEADFAST_SERVICE,
  ),
  SignalWorkflowExecution: rpc(
    message({
      namespace: [1, string],
      workflowExecution: [2, execution],
      signalName: [3, string],
      input: [4, payloads],
      identity: [5, string],
      requestId: [6, string],
    }),
    empty,
  ),
  RequestCancelWorkflowExecution: rpc(
    message({
      namespace: [1, string],
      workflowExecution: [2, execution],
      identity: [3, string],
      requestId: [4, string],
      firstExecutionRunId: [5, string],
    }),
    empty,
  ),
  DescribeWorkflowExecution: rpc(
    message({ namespace: [1, string], execution: [2, execution] }),
    message({
      executionConfig: [1, message({ taskQueue: [1, named] })],
      workflowExecutionInfo: [
        2,
        message({
          execution: [1, execution],
          type: [2, named],
          status: [5, int],
          historySizeBytes: [15, int],
          firstRunId: [21, string],
        }),
      ],
      pendingWorkflowTask: [5, message({ startedTime: [4, milliseconds], attempt: [5, int] })],
    }),
  ),
  QueryWorkflow: rpc(
    message({ namespace: [1, string], execution: [2, execution], query: [3, query] }),
    message({ queryResult: [1, payloads], queryRejected: [2, empty] }),
  ),
  DescribeTaskQueue: rpc(
    message({ namespace: [1, string], taskQueue: [2, named], taskQueueType: [3, int] }),
    message({ pollers: [1, repeated(empty)] }),
  ),
  CreateStream: rpc(message(streamWrite), empty, STEADFAST_SERVICE),
  AppendStream: rpc(
    message({
      ...streamWrite,
      messages: [4, repeated(message({ data: [1, bytes] }))],
      producer: [5, message({ id: [1, string], sequence: [3, int], attemptOrder: [5, bytes] })],
    }),
    empty,
    STEADFAST_SERVICE,
  ),
  AppendLog: rpc(
    message({
      namespace: [1, string],
      owner: [2, message({ workflowId: [1, string], runId: [6, string] })],
      lines: [3, repeated(logLine)],
    }),
    empty,
    STEADFAST_SERVICE,
  ),
  GetWorkflowExecutionHistory: rpc(
    message({
      namespace: [1, string],
      execution: [2, execution],
      maximumPageSize: [3, int],
      nextPageToken: [4, bytes],
      waitNewEvent: [5, bool],
      historyEventFilterType: [6, int],
    }),
    historyPage,
  ),
  GetWorkflowExecutionHistoryReverse: rpc(
    message({ namespace: [1, string], execution: [2, execution], maximumPageSize: [3, int] }),
    historyPage,
  ),
  PollWorkflowTaskQueue: rpc(poll, workflowTask),
  RespondWorkflowTaskCompleted: rpc(
    message({
      taskToken: [1, bytes],
      commands: [2, repeated(command)],
      identity: [3, string],
      stickyAttributes: [
        4,
        message({ workerTaskQueue: [1, taskQueue], scheduleToStartTimeout: [2, milliseconds] }),
      ],
      returnNewWorkflowTask: [5, bool],
      forceCreateNewWorkflowTask: [6, bool],
      queryResults: [8, map(queryResult)],
      namespace: [9, string],
      sdkMetadata: [12, sdkMetadata],
    }),
    message({ workflowTask: [1, workflowTask] }),
  ),
  RespondWorkflowTaskFailed: rpc(
    message({
      taskToken: [1, bytes],
      cause: [2, int],
      failure: [3, failure],
      identity: [4, string],
      namespace: [6, string],
    }),
    empty,
  ),
  RespondQueryTaskCompleted: rpc(
    message({
      taskToken: [1, bytes],
      completedType: [2, int],
      queryResult: [3, payloads],
      errorMessage: [4, string],
      namespace: [6, string],
    }),
    empty,
  ),
  PollActivityTaskQueue: rpc(poll, activityTask),
  RecordActivityTaskHeartbeat: rpc(
    message({ taskToken: [1, bytes], ...sender }),
    message({ cancelRequested: [1, bool] }),
  ),
  RespondActivityTaskCanceled: rpc(message({ taskToken: [1, bytes], ...sender }), empty),
  RespondActivityTaskCompleted: rpc(
    message({ taskToken: [1, bytes], result: [2, payloads], ...sender }),
    empty,
  ),
  RespondActivityTaskFailed: rpc(
    message({ taskToken: [1, bytes], failure: [2, failure], ...sender }),
    empty,
  ),
  ShutdownWorker: rpc(
    message({
      namespace: [1, string],
      stickyTaskQueue: [2, string],
      identity: [3, string],
      workerInstanceKey: [6, string],
      taskQueue: [7, string],
    }),
    empty,
  ),
};
export type Rpc = keyof typeof rpcs;
export type Request<Name extends Rpc> = Of<(typeof rpcs)[Name]['request']>;
export type Response<Name extends Rpc> = Of<(typeof rpcs)[Name]['response']>;
