// The options of a start, and its request.

import { randomUUID } from 'node:crypto';
import { inspect, types } from 'node:util';
import { checkName, checkOptions, millisecondsUntil, toTaskTimeout } from '../options.js';
import { traceHeader } from '../tracing.js';
import type { Duration } from '../types.js';
import { tagOf } from '../values/classes.js';
import type { Payload } from '../wire/messages.js';
import { jsonPayload, pack } from '../wire/payloads.js';
import type { Request } from '../wire/rpcs.js';

const REJECT_DUPLICATE = 3;
/** Those that a schedule also has. */
export const RUN_OPTIONS = [
  'id',
  'args',
  'taskQueue',
  'taskTimeout',
  'deadline',
  'searchAttributes',
];
const START_OPTIONS = [...RUN_OPTIONS, 'ifExists', 'delay'];

export type SearchAttributes = Record<
  string,
  string | readonly string[] | number | boolean | Date | undefined
>;

export interface StartOptions<Args extends unknown[] = unknown[]> {
  /** The workflow id. The default is random. */
  id?: string | undefined;
  args?: Args;
  taskQueue?: string | undefined;
  /**
   * How long after a worker's death another one goes on. The default is 10 seconds, and the most is
   * 2 minutes.
   */
  taskTimeout?: Duration | undefined;
  /**
   * With "fail", the default, an open run with this id is an error. With "join", the caller gets
   * that run, also if it has closed.
   */
  ifExists?: 'fail' | 'join' | undefined;
  /** The run begins after this time, or at this date. A signal does not begin it sooner. */
  delay?: Duration | Date | undefined;
  /** The run times out, without clean-up, this long after it has begun, or at this date. */
  deadline?: Duration | Date | undefined;
  /** For filters. The namespace must have each of them. */
  searchAttributes?: SearchAttributes | undefined;
}

export type StartRequest = Request<'StartWorkflowExecution'> & {
  workflowId: string;
  taskQueue: { name: string };
};

export function startRequest(
  name: string,
  options: StartOptions,
  defaultQueue: string,
): StartRequest {
  checkOptions(options, START_OPTIONS, `the start of workflow "${name}"`);
  const { id = randomUUID(), args = [], taskQueue = defaultQueue, ifExists = 'fail' } = options;
  checkName(id, 'id');
  checkName(taskQueue, 'taskQueue');
  if (!Array.isArray(args)) {
    throw new TypeError(`args must be an array with the arguments of workflow "${name}"`);
  }
  if (ifExists !== 'fail' && ifExists !== 'join') {
    throw new TypeError(`ifExists must be "fail" or "join", but is "${ifExists}"`);
  }
  const [delay, deadline] = timesOf(options);
  return {
    workflowId: id,
    workflowType: { name },
    taskQueue: { name: taskQueue },
    input: pack(args, `the input of workflow "${name}"`),
    workflowTaskTimeout: toTaskTimeout(options.taskTimeout),
    workflowIdReusePolicy: ifExists === 'join' ? REJECT_DUPLICATE : undefined,
    workflowStartDelay: delay,
    workflowExecutionTimeout: deadline,
    searchAttributes: options.searchAttributes && toSearchAttributes(options.searchAttributes),
    header: traceHeader(),
    requestId: randomUUID(),
  };
}

/** The server counts the timeout from the end of the delay. */
function timesOf({ delay, deadline }: StartOptions): [number | undefined, number | undefined] {
  const now = Date.now();
  const delayMs =
    delay === undefined || delay === 0 ? undefined : millisecondsUntil(delay, now, 'delay');
  const begin = now + (delayMs ?? 0);
  if (delayMs && types.isDate(deadline) && deadline.getTime() <= begin) {
    throw new TypeError(
      'the deadline is before the end of the delay, so the run could never begin',
    );
  }
  return [
    delayMs,
    deadline === undefined ? undefined : millisecondsUntil(deadline, begin, 'deadline'),
  ];
}

function toSearchAttributes(attributes: SearchAttributes): StartRequest['searchAttributes'] {
  if (tagOf(attributes) !== 'Object') {
    throw new TypeError("searchAttributes must be an object, as in { Customer: 'ada' }");
  }
  const entries = Object.entries(attributes).filter(([, value]) => value !== undefined);
  const payloads = entries.map(([name, value]) => [name, toAttribute(name, value)]);
  return { indexedFields: Object.fromEntries(payloads) };
}

function toAttribute(name: string, value: unknown): Payload {
  const isNumeric = types.isDate(value) || typeof value === 'number';
  if (typeof value === 'bigint' || (isNumeric && !Number.isFinite(Number(value)))) {
    throw new TypeError(`the search attribute ${name} cannot be ${inspect(value)}`);
  }
  return jsonPayload(value);
}
