// Starts runs.

import { AlreadyStartedError } from '../errors.js';
import { type Named, checkName, checkOptions, nameOf } from '../options.js';
import { warnOfOldCode } from '../reloads.js';
import {
  CONNECTION_OPTIONS,
  Connection,
  type ConnectionOptions,
  hasCode,
} from '../transport/connection.js';
import type { WorkflowTask } from '../wire/messages.js';
import type { Edition, SignalDefinition, Stored, Workflow } from '../workflow.js';
import { type Ending, type Handle, RunHandle, packSignal } from './handle.js';
import { type Description, isOpen } from './status.js';
import { type ScheduleOptions, deleteSchedule, toSchedule, upsertSchedule } from './schedule.js';
import { type StartOptions, type StartRequest, startRequest } from './start.js';

const WORKFLOW = 'the name of the workflow to start';

export interface ClientOptions extends ConnectionOptions {
  /** Where runs wait for a worker. The default is "default". */
  taskQueue?: string | undefined;
}
export const CLIENT_OPTIONS = ['taskQueue', ...CONNECTION_OPTIONS];

/** The options are required if the workflow needs arguments. */
type OptionsFor<Args extends unknown[]> = [] extends Args
  ? [options?: StartOptions<Args>]
  : [options: StartOptions<Args> & { args: Args }];

/** `args` is required if the workflow needs arguments. */
type WithArgs<Options, Args extends unknown[]> = Options &
  ([] extends Args ? unknown : { args: Args });

export interface SignalWithStartOptions<
  Args extends unknown[] = unknown[],
  Values extends unknown[] = unknown[],
> extends Omit<StartOptions<Args>, 'ifExists'> {
  id: string;
  signal: SignalDefinition<Values> | string;
  signalArgs?: NoInfer<Values>;
}

export interface Starter {
  // The typed overloads come last, because TypeScript 7 explains a wrong call by the last one.
  /** Starts a run, and waits for its result. */
  run<Result = unknown>(workflow: string, options?: StartOptions): Promise<Result>;
  run<Args extends unknown[], Result, E extends Edition = 1>(
    workflow: Workflow<Args, Result, E>,
    ...options: NoInfer<OptionsFor<Args>>
  ): Promise<Stored<Result, E>>;
  /** Returns when the start is on disk. */
  start<Result = unknown>(workflow: string, options?: StartOptions): Promise<Handle<Result>>;
  start<Args extends unknown[], Result, E extends Edition = 1>(
    workflow: Workflow<Args, Result, E>,
    ...options: NoInfer<OptionsFor<Args>>
  ): Promise<Handle<Stored<Result, E>>>;
  /** Signals the open run with this id, and first starts one if there is none. */
  signalWithStart<Result = unknown, Values extends unknown[] = unknown[]>(
    workflow: string,
    options: SignalWithStartOptions<unknown[], Values>,
  ): Promise<Handle<Result>>;
  signalWithStart<
    Args extends unknown[],
    Result,
    E extends Edition = 1,
    Values extends unknown[] = unknown[],
  >(
    workflow: Workflow<Args, Result, E>,
    options: WithArgs<SignalWithStartOptions<NoInfer<Args>, Values>, NoInfer<Args>>,
  ): Promise<Handle<Stored<Result, E>>>;
  /** Creates a schedule, or replaces the settings of the one with this id. */
  schedule(workflow: string, options: ScheduleOptions): Promise<void>;
  schedule<Args extends unknown[], E extends Edition = 1>(
    workflow: Workflow<Args, unknown, E>,
    options: NoInfer<WithArgs<ScheduleOptions<Args>, Args>>,
  ): Promise<void>;
  /** Deletes the schedule, if it exists. Its open runs go on. */
  unschedule(id: string): Promise<void>;
  /** The latest run with this workflow id. */
  handle<Result = unknown>(workflowId: string): Handle<Result>;
}

export interface Client extends Starter {
  /** Calls under way reject with a ClosedError. An idle client does not keep the process alive. */
  close(): void;
}

/**
 * A worker's permit to take the first task of a run with the answer to its start. It must be used,
 * with or without a task.
 */
export type EagerPermit = (task?: WorkflowTask) => Promise<Ending> | undefined;

/** For a process that starts runs, and leaves them to workers. It connects at its first call. */
export function connect(options: ClientOptions = {}): Client {
  checkOptions(options, CLIENT_OPTIONS, 'connect');
  const connection = new Connection(options);
  return {
    ...createStarter(connection, taskQueueOf(options), () => undefined),
    close: () => connection.close(),
  };
}

export function taskQueueOf({ taskQueue = 'default' }: ClientOptions): string {
  checkName(taskQueue, 'taskQueue');
  return taskQueue;
}

export function createStarter(
  connection: Connection,
  taskQueue: string,
  eager: (workflow: string, taskQueue: string) => EagerPermit | undefined,
): Starter {
  const start = async (workflow: Named, options: StartOptions = {}): Promise<Handle<never>> => {
    const name = nameOf(workflow, WORKFLOW);
    const request = startRequest(name, options, taskQueue);
    if (typeof workflow !== 'string') warnOfOldCode(workflow, request.taskQueue.name);
    const permit = request.workflowStartDelay ? undefined : eager(name, request.taskQueue.name);
    request.requestEagerExecution = permit !== undefined;
    try {
      const { runId, eagerWorkflowTask } = await connection.call('StartWorkflowExecution', request);
      const ending = permit?.(eagerWorkflowTask);
      return new RunHandle(connection, request.workflowId, { runId, firstRunId: runId, ending });
    } catch (error) {
      void permit?.();
      if (!hasCode(error, 'ALREADY_EXISTS')) throw error;
      if (options.ifExists !== 'join') throw new AlreadyStartedError(request.workflowId);
      return join(connection, request, await describe(connection, request.workflowId));
    }
  };
  return {
    start,
    run: async (workflow: Named, options?: StartOptions) =>
      (await start(workflow, options)).result(),
    signalWithStart: (workflow: Named, options: SignalWithStartOptions) =>
      signalWithStart(connection, workflow, options, taskQueue),
    schedule: async (workflow: Named, options: ScheduleOptions) => {
      const schedule = toSchedule(nameOf(workflow, WORKFLOW), options, taskQueue);
      await upsertSchedule(connection, options.id, schedule);
    },
    unschedule: (id) => deleteSchedule(connection, id),
    handle(workflowId) {
      checkName(workflowId, 'the workflow id');
      return new RunHandle(connection, workflowId);
    },
  };
}

type RunInfo = Description['workflowExecutionInfo'];

async function describe(
  connection: Connection,
  workflowId: string,
  runId?: string,
): Promise<RunInfo> {
  const execution = { workflowId, runId };
  return (await connection.call('DescribeWorkflowExecution', { execution })).workflowExecutionInfo;
}

/** The handle of an existing run, which must be of the workflow that the caller has named. */
function join(
  connection: Connection,
  { workflowId, workflowType }: StartRequest,
  run: RunInfo,
): Handle<never> {
  if (run?.type?.name !== workflowType?.name) {
    const message =
      `the id "${workflowId}" belongs to a run of workflow "${run?.type?.name}", ` +
      `and not of "${workflowType?.name}"`;
    throw Object.assign(new AlreadyStartedError(workflowId), { message });
  }
  const origin = { joinedRunId: run?.execution?.runId, firstRunId: run?.firstRunId };
  return new RunHandle(connection, workflowId, origin);
}

async function signalWithStart(
  connection: Connection,
  workflow: Named,
  options: SignalWithStartOptions,
  taskQueue: string,
): Promise<Handle<never>> {
  const { signal, signalArgs = [], ...start } = options ?? {};
  checkName(start.id, 'the id for signalWithStart');
  if ('ifExists' in start) throw new TypeError('signalWithStart has no option "ifExists"');
  if (!Array.isArray(signalArgs)) throw new TypeError('signalArgs must be an array');
  const request = startRequest(nameOf(workflow, WORKFLOW), start, taskQueue);
  const { signalName, input: signalInput } = packSignal(signal, signalArgs);
  const joined = await signalOpenRun(connection, request, signalName, signalArgs);
  if (joined) return joined;
  const { runId, started } = await connection.call('SignalWithStartWorkflowExecution', {
    ...request,
    signalName,
    signalInput,
  });
  if (started) return new RunHandle(connection, request.workflowId, { runId, firstRunId: runId });
  return join(connection, request, await describe(connection, request.workflowId, runId));
}

/**
 * The server's own call would also signal a run of another workflow, and would end a run's delay.
 */
async function signalOpenRun(
  connection: Connection,
  request: StartRequest,
  signalName: string,
  values: unknown[],
): Promise<Handle<never> | undefined> {
  try {
    const run = await describe(connection, request.workflowId);
    const handle = run && isOpen(run) ? join(connection, request, run) : undefined;
    await handle?.signal(signalName, ...values);
    return handle;
  } catch (error) {
    if (!hasCode(error, 'NOT_FOUND')) throw error;
    return undefined;
  }
}
