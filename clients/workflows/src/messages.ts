// The fields of Temporal's API that this package uses. They have the API's names, without the ending "EventAttributes" or
// "CommandAttributes".

import { type Message, type Of, type Type, bool, bytes, converted, double, int, map, message, repeated, string } from './protobuf.js';

const time = message({ seconds: [1, int], nanos: [2, int] });
/** A duration or a timestamp. */
const milliseconds: Type<number> = converted(
  () => time,
  (ms) => ({ seconds: Math.floor(ms / 1000), nanos: Math.floor((ms % 1000) * 1e6) }),
  ({ seconds = 0, nanos = 0 }) => seconds * 1000 + nanos / 1e6,
);
const empty = message({});
const named = message({ name: [1, string] });
const taskQueue = message({ name: [1, string], kind: [2, int], normalName: [3, string] });
export type TaskQueue = Of<typeof taskQueue>;
const execution = message({ workflowId: [1, string], runId: [2, string] });

const payload = message({ metadata: [1, map(bytes)], data: [2, bytes] });
export type Payload = Of<typeof payload>;
const payloadList = message({ payloads: [1, repeated(payload)] });
const payloads: Type<Payload[]> = converted(() => payloadList, (list) => ({ payloads: list }), (list) => list.payloads ?? []);

export interface Failure {
  message?: string;
  source?: string;
  stackTrace?: string;
  cause?: Failure;
  applicationFailureInfo?: { type?: string; nonRetryable?: boolean };
  timeoutFailureInfo?: object;
}
const failure: Type<Failure> = converted(() => failureFields, (it) => it, (it) => it);
const failureFields: Type<Failure> = message({
  message: [1, string],
  source: [2, string],
  stackTrace: [3, string],
  cause: [4, failure],
  applicationFailureInfo: [5, message({ type: [1, string], nonRetryable: [2, bool] })],
  timeoutFailureInfo: [6, empty],
});

export const CommandType = {
  scheduleActivityTask: 1,
  requestCancelActivityTask: 2,
  startTimer: 3,
  completeWorkflowExecution: 4,
  failWorkflowExecution: 5,
  cancelTimer: 6,
  cancelWorkflowExecution: 7,
  recordMarker: 9,
} as const;

const timer = message({ timerId: [1, string], startToFireTimeout: [2, milliseconds] });
const timerId = message({ timerId: [1, string] });
const scheduledEventId = message({ scheduledEventId: [1, int] });
const retryPolicy = message({ initialInterval: [1, milliseconds], backoffCoefficient: [2, double], maximumInterval: [3, milliseconds], maximumAttempts: [4, int] });
const scheduleActivity = message({
  activityId: [1, string],
  activityType: [2, named],
  taskQueue: [4, named],
  input: [6, payloads],
  startToCloseTimeout: [9, milliseconds],
  heartbeatTimeout: [10, milliseconds],
  retryPolicy: [11, retryPolicy],
  priority: [14, message({ fairnessKey: [2, string] })],
});
const command = message({
  commandType: [1, int],
  userMetadata: [301, message({ summary: [1, payload] })],
  scheduleActivityTask: [2, scheduleActivity],
  startTimer: [3, timer],
  completeWorkflowExecution: [4, message({ result: [1, payloads] })],
  failWorkflowExecution: [5, message({ failure: [1, failure] })],
  requestCancelActivityTask: [6, scheduledEventId],
  cancelTimer: [7, timerId],
  cancelWorkflowExecution: [8, empty],
  recordMarker: [10, message({ markerName: [1, string], details: [2, map(payloads)], failure: [4, failure] })],
});
export type Command = Of<typeof command>;

const activityFailed = message({ failure: [1, failure], scheduledEventId: [2, int] });
const event = message({
  eventId: [1, int],
  eventTime: [2, milliseconds],
  workflowExecutionStarted: [6, message({ workflowType: [1, named], input: [6, payloads], workflowTaskTimeout: [9, milliseconds] })],
  workflowExecutionCompleted: [7, message({ result: [1, payloads] })],
  workflowExecutionFailed: [8, message({ failure: [1, failure], newExecutionRunId: [4, string] })],
  workflowExecutionTimedOut: [9, message({ newExecutionRunId: [2, string] })],
  workflowTaskScheduled: [10, message({ taskQueue: [1, taskQueue] })],
  workflowTaskCompleted: [12, message({ identity: [3, string] })],
  workflowTaskTimedOut: [13, empty],
  workflowTaskFailed: [14, message({ failure: [4, failure] })],
  activityTaskScheduled: [15, message({ activityId: [1, string], activityType: [2, named] })],
  activityTaskCompleted: [17, message({ result: [1, payloads], scheduledEventId: [2, int] })],
  activityTaskFailed: [18, activityFailed],
  activityTaskTimedOut: [19, activityFailed],
  timerStarted: [20, timer],
  timerFired: [21, timerId],
  activityTaskCancelRequested: [22, scheduledEventId],
  activityTaskCanceled: [23, message({ scheduledEventId: [3, int] })],
  timerCanceled: [24, timerId],
  markerRecorded: [25, message({ markerName: [1, string], details: [2, map(payloads)], failure: [5, failure] })],
  workflowExecutionSignaled: [26, message({ signalName: [1, string], input: [2, payloads] })],
  workflowExecutionTerminated: [27, message({ reason: [1, string] })],
  workflowExecutionCancelRequested: [28, empty],
  workflowExecutionCanceled: [29, empty],
  workflowExecutionContinuedAsNew: [33, message({ newExecutionRunId: [1, string] })],
});
export type HistoryEvent = Of<typeof event>;
export const history = message({ events: [1, repeated(event)] });

const query = message({ queryType: [1, string] });
export type Query = Of<typeof query>;
const queryResult = message({ resultType: [1, int], answer: [2, payloads], errorMessage: [3, string] });
export type QueryResult = Of<typeof queryResult>;

const workflowTask = message({
  taskToken: [1, bytes],
  workflowExecution: [2, execution],
  startedEventId: [5, int],
  attempt: [6, int],
  history: [8, history],
  nextPageToken: [9, bytes],
  query: [10, query],
  startedTime: [13, milliseconds],
  queries: [14, map(query)],
});
export type WorkflowTask = Of<typeof workflowTask>;
const activityTask = message({ taskToken: [1, bytes], activityType: [5, named], input: [8, payloads], heartbeatTimeout: [16, milliseconds] });
export type ActivityTask = Of<typeof activityTask>;

const poll = message({ namespace: [1, string], taskQueue: [2, taskQueue], identity: [3, string], workerInstanceKey: [8, string] });
const historyPage = message({ history: [1, history], nextPageToken: [3, bytes] });
const sender = { identity: [3, string], namespace: [4, string] } as const;

/** gRPC's status of a refusal. Its detail is a PermissionDeniedFailure, if the code says so. */
export const denial = message({ details: [3, message({ value: [2, message({ reason: [1, string] })] })] });

const rpc = <Request, Response>(request: Message<Request>, response: Message<Response>) => ({ request, response });

export const rpcs = {
  DescribeNamespace: rpc(message({ namespace: [1, string] }), message({ namespaceInfo: [1, message({ limits: [8, message({ blobSizeLimitError: [1, int] })] })] })),
  StartWorkflowExecution: rpc(
    message({
      namespace: [1, string],
      workflowId: [2, string],
      workflowType: [3, named],
      taskQueue: [4, named],
      input: [5, payloads],
      workflowTaskTimeout: [8, milliseconds],
      identity: [9, string],
      requestId: [10, string],
      workflowIdReusePolicy: [11, int],
      requestEagerExecution: [17, bool],
    }),
    message({ runId: [1, string], eagerWorkflowTask: [2, workflowTask] }),
  ),
  SignalWorkflowExecution: rpc(
    message({ namespace: [1, string], workflowExecution: [2, execution], signalName: [3, string], input: [4, payloads], identity: [5, string], requestId: [6, string] }),
    empty,
  ),
  RequestCancelWorkflowExecution: rpc(message({ namespace: [1, string], workflowExecution: [2, execution], identity: [3, string], requestId: [4, string] }), empty),
  DescribeWorkflowExecution: rpc(
    message({ namespace: [1, string], execution: [2, execution] }),
    message({
      executionConfig: [1, message({ taskQueue: [1, named] })],
      workflowExecutionInfo: [2, message({ status: [5, int] })],
      pendingWorkflowTask: [5, message({ startedTime: [4, milliseconds], attempt: [5, int] })],
    }),
  ),
  GetWorkflowExecutionHistory: rpc(
    message({ namespace: [1, string], execution: [2, execution], nextPageToken: [4, bytes], waitNewEvent: [5, bool], historyEventFilterType: [6, int] }),
    historyPage,
  ),
  GetWorkflowExecutionHistoryReverse: rpc(message({ namespace: [1, string], execution: [2, execution], maximumPageSize: [3, int] }), historyPage),
  PollWorkflowTaskQueue: rpc(poll, workflowTask),
  RespondWorkflowTaskCompleted: rpc(
    message({
      taskToken: [1, bytes],
      commands: [2, repeated(command)],
      identity: [3, string],
      stickyAttributes: [4, message({ workerTaskQueue: [1, taskQueue], scheduleToStartTimeout: [2, milliseconds] })],
      returnNewWorkflowTask: [5, bool],
      forceCreateNewWorkflowTask: [6, bool],
      queryResults: [8, map(queryResult)],
      namespace: [9, string],
      sdkMetadata: [12, message({ sdkName: [3, string], sdkVersion: [4, string] })],
    }),
    message({ workflowTask: [1, workflowTask] }),
  ),
  RespondWorkflowTaskFailed: rpc(message({ taskToken: [1, bytes], cause: [2, int], failure: [3, failure], identity: [4, string], namespace: [6, string] }), empty),
  RespondQueryTaskCompleted: rpc(message({ taskToken: [1, bytes], completedType: [2, int], queryResult: [3, payloads], errorMessage: [4, string], namespace: [6, string] }), empty),
  PollActivityTaskQueue: rpc(poll, activityTask),
  RecordActivityTaskHeartbeat: rpc(message({ taskToken: [1, bytes], ...sender }), empty),
  RespondActivityTaskCompleted: rpc(message({ taskToken: [1, bytes], result: [2, payloads], ...sender }), empty),
  RespondActivityTaskFailed: rpc(message({ taskToken: [1, bytes], failure: [2, failure], ...sender }), empty),
  ShutdownWorker: rpc(message({ namespace: [1, string], stickyTaskQueue: [2, string], identity: [3, string], workerInstanceKey: [6, string], taskQueue: [7, string] }), empty),
};
export type Rpc = keyof typeof rpcs;
export type Request<Name extends Rpc> = Of<(typeof rpcs)[Name]['request']>;
export type Response<Name extends Rpc> = Of<(typeof rpcs)[Name]['response']>;
