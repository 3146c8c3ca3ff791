// The fields of Temporal's API that this package uses. They have the API's names, without the
// ending "EventAttributes" or "CommandAttributes".

import {
  type Of,
  type Type,
  bool,
  bytes,
  converted,
  double,
  int,
  map,
  mapWithUsual,
  message,
  packedInts,
  repeated,
  string,
} from './protobuf.js';

const time = message({ seconds: [1, int], nanos: [2, int] });
/** A duration or a timestamp. */
export const milliseconds: Type<number> = converted(
  () => time,
  (ms) => ({ seconds: Math.floor(ms / 1000), nanos: Math.floor((ms % 1000) * 1e6) }),
  ({ seconds = 0, nanos = 0 }) => seconds * 1000 + nanos / 1e6,
);
export const empty = message({});
export const named = message({ name: [1, string] });
export const taskQueue = message({ name: [1, string], kind: [2, int], normalName: [3, string] });
export type TaskQueue = Of<typeof taskQueue>;
export const execution = message({ workflowId: [1, string], runId: [2, string] });

/** The metadata of most payloads. */
export const JSON_PLAIN = Object.freeze({ encoding: Buffer.from('json/plain') });
const payload = message({ metadata: [1, mapWithUsual(bytes, JSON_PLAIN)], data: [2, bytes] });
export type Payload = Of<typeof payload>;
const payloadList = message({ payloads: [1, repeated(payload)] });
export const payloads: Type<Payload[]> = converted(
  () => payloadList,
  (list) => ({ payloads: list }),
  (list) => list.payloads ?? [],
);

export interface Failure {
  message?: string;
  source?: string;
  stackTrace?: string;
  cause?: Failure;
  applicationFailureInfo?: {
    type?: string;
    nonRetryable?: boolean;
    details?: Payload[];
    nextRetryDelay?: number;
  };
  timeoutFailureInfo?: object;
}
export const failure: Type<Failure> = converted(
  () => failureFields,
  (it) => it,
  (it) => it,
);
const failureFields: Type<Failure> = message({
  message: [1, string],
  source: [2, string],
  stackTrace: [3, string],
  cause: [4, failure],
  applicationFailureInfo: [
    5,
    message({
      type: [1, string],
      nonRetryable: [2, bool],
      details: [3, payloads],
      nextRetryDelay: [4, milliseconds],
    }),
  ],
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
  requestCancelExternalWorkflowExecution: 8,
  recordMarker: 9,
  continueAsNewWorkflowExecution: 10,
  startChildWorkflowExecution: 11,
} as const;

const timer = message({ timerId: [1, string], startToFireTimeout: [2, milliseconds] });
const timerId = message({ timerId: [1, string] });
const scheduledEventId = message({ scheduledEventId: [1, int] });
const retryPolicy = message({
  initialInterval: [1, milliseconds],
  backoffCoefficient: [2, double],
  maximumInterval: [3, milliseconds],
  maximumAttempts: [4, int],
});
/** A header or a memo. */
export const payloadMap = message({ fields: [1, map(payload)] });
export type Header = Of<typeof payloadMap>;
const scheduleActivity = message({
  activityId: [1, string],
  activityType: [2, named],
  taskQueue: [4, named],
  header: [5, payloadMap],
  input: [6, payloads],
  startToCloseTimeout: [9, milliseconds],
  heartbeatTimeout: [10, milliseconds],
  retryPolicy: [11, retryPolicy],
  priority: [14, message({ fairnessKey: [2, string] })],
});
export const searchAttributes = message({ indexedFields: [1, map(payload)] });
const startChild = message({
  workflowId: [2, string],
  workflowType: [3, named],
  taskQueue: [4, named],
  input: [5, payloads],
  workflowTaskTimeout: [8, milliseconds],
  parentClosePolicy: [9, int],
  control: [10, string],
  header: [14, payloadMap],
});
const cancelChild = message({
  workflowId: [2, string],
  control: [4, string],
  childWorkflowOnly: [5, bool],
});
const continueAsNew = message({
  input: [3, payloads],
  header: [12, payloadMap],
  memo: [13, payloadMap],
  searchAttributes: [14, searchAttributes],
});
export const sdkMetadata = message({
  langUsedFlags: [2, packedInts],
  sdkName: [3, string],
  sdkVersion: [4, string],
});
export const command = message({
  commandType: [1, int],
  userMetadata: [301, message({ summary: [1, payload] })],
  scheduleActivityTask: [2, scheduleActivity],
  startTimer: [3, timer],
  completeWorkflowExecution: [4, message({ result: [1, payloads] })],
  failWorkflowExecution: [5, message({ failure: [1, failure] })],
  requestCancelActivityTask: [6, scheduledEventId],
  cancelTimer: [7, timerId],
  cancelWorkflowExecution: [8, empty],
  requestCancelExternalWorkflowExecution: [9, cancelChild],
  recordMarker: [
    10,
    message({ markerName: [1, string], details: [2, map(payloads)], failure: [4, failure] }),
  ],
  continueAsNewWorkflowExecution: [11, continueAsNew],
  startChildWorkflowExecution: [12, startChild],
});
export type Command = Of<typeof command>;

const activityFailed = message({ failure: [1, failure], scheduledEventId: [2, int] });
const event = message({
  eventId: [1, int],
  eventTime: [2, milliseconds],
  workflowExecutionStarted: [
    6,
    message({
      workflowType: [1, named],
      input: [6, payloads],
      workflowTaskTimeout: [9, milliseconds],
      continuedExecutionRunId: [10, string],
      originalExecutionRunId: [14, string],
      memo: [22, payloadMap],
      searchAttributes: [23, searchAttributes],
      header: [25, payloadMap],
    }),
  ],
  workflowExecutionCompleted: [7, message({ result: [1, payloads] })],
  workflowExecutionFailed: [8, message({ failure: [1, failure], newExecutionRunId: [4, string] })],
  workflowExecutionTimedOut: [9, message({ newExecutionRunId: [2, string] })],
  workflowTaskScheduled: [10, message({ taskQueue: [1, taskQueue] })],
  workflowTaskStarted: [
    11,
    message({ identity: [2, string], suggestContinueAsNew: [4, bool], historySizeBytes: [5, int] }),
  ],
  workflowTaskCompleted: [12, message({ identity: [3, string], sdkMetadata: [6, sdkMetadata] })],
  workflowTaskTimedOut: [13, message({ timeoutType: [3, int] })],
  workflowTaskFailed: [14, message({ cause: [3, int], failure: [4, failure] })],
  activityTaskScheduled: [15, message({ activityId: [1, string], activityType: [2, named] })],
  activityTaskCompleted: [17, message({ result: [1, payloads], scheduledEventId: [2, int] })],
  activityTaskFailed: [18, activityFailed],
  activityTaskTimedOut: [19, activityFailed],
  timerStarted: [20, timer],
  timerFired: [21, timerId],
  activityTaskCancelRequested: [22, scheduledEventId],
  activityTaskCanceled: [23, message({ scheduledEventId: [3, int] })],
  timerCanceled: [24, timerId],
  markerRecorded: [
    25,
    message({ markerName: [1, string], details: [2, map(payloads)], failure: [5, failure] }),
  ],
  workflowExecutionSignaled: [
    26,
    message({ signalName: [1, string], input: [2, payloads], identity: [3, string] }),
  ],
  workflowExecutionTerminated: [27, message({ reason: [1, string] })],
  workflowExecutionCancelRequested: [28, empty],
  workflowExecutionCanceled: [29, empty],
  requestCancelExternalWorkflowExecutionInitiated: [30, message({ control: [4, string] })],
  workflowExecutionContinuedAsNew: [33, message({ newExecutionRunId: [1, string] })],
  startChildWorkflowExecutionInitiated: [
    34,
    message({ workflowId: [2, string], workflowType: [3, named], control: [10, string] }),
  ],
  startChildWorkflowExecutionFailed: [35, message({ cause: [4, int], initiatedEventId: [6, int] })],
  childWorkflowExecutionStarted: [
    36,
    message({ initiatedEventId: [2, int], workflowExecution: [3, execution] }),
  ],
  childWorkflowExecutionCompleted: [
    37,
    message({ result: [1, payloads], initiatedEventId: [5, int] }),
  ],
  childWorkflowExecutionFailed: [
    38,
    message({ failure: [1, failure], initiatedEventId: [5, int] }),
  ],
  childWorkflowExecutionCanceled: [39, message({ initiatedEventId: [5, int] })],
  childWorkflowExecutionTimedOut: [40, message({ initiatedEventId: [4, int] })],
  childWorkflowExecutionTerminated: [41, message({ initiatedEventId: [4, int] })],
});
export type HistoryEvent = Of<typeof event>;
export const history = message({ events: [1, repeated(event)] });

export const query = message({ queryType: [1, string], queryArgs: [2, payloads] });
export type Query = Of<typeof query>;
export const queryResult = message({
  resultType: [1, int],
  answer: [2, payloads],
  errorMessage: [3, string],
});
export type QueryResult = Of<typeof queryResult>;

export const workflowTask = message({
  taskToken: [1, bytes],
  workflowExecution: [2, execution],
  previousStartedEventId: [4, int],
  startedEventId: [5, int],
  attempt: [6, int],
  history: [8, history],
  nextPageToken: [9, bytes],
  query: [10, query],
  startedTime: [13, milliseconds],
  queries: [14, map(query)],
});
export type WorkflowTask = Of<typeof workflowTask>;
export const activityTask = message({
  taskToken: [1, bytes],
  workflowExecution: [4, execution],
  activityType: [5, named],
  header: [7, payloadMap],
  input: [8, payloads],
  attempt: [13, int],
  heartbeatTimeout: [16, milliseconds],
  retryPolicy: [17, retryPolicy],
});
export type ActivityTask = Of<typeof activityTask>;
