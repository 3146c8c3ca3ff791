// Starts runs.

import { randomUUID } from 'node:crypto';
import { CONNECTION_OPTIONS, Connection, type ConnectionOptions } from '../transport/connection.js';
import { AlreadyStartedError, ServerError } from '../errors.js';
import { type Ending, type Handle, RunHandle } from './handle.js';
import type { WorkflowTask } from '../wire/messages.js';
import type { Request } from '../wire/rpcs.js';
import { checkName, checkOptions, toTaskTimeout } from '../options.js';
import { warnOfOldCode } from '../reloads.js';
import { pack } from '../wire/payloads.js';
import type { Duration, Stored, Workflow } from '../workflow.js';

const REJECT_DUPLICATE = 3;
const START_OPTIONS = ['id', 'args', 'taskQueue', 'taskTimeout', 'ifExists'];

export interface ClientOptions extends ConnectionOptions {
  /** Where runs wait for a worker. The default is "default". */
  taskQueue?: string | undefined;
}
export const CLIENT_OPTIONS = ['taskQueue', ...CONNECTION_OPTIONS];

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
}

/** The options are required if the workflow needs arguments. */
type OptionsFor<Args extends unknown[]> = [] extends Args
  ? [options?: StartOptions<Args>]
  : [options: StartOptions<Args> & { args: Args }];

export interface Starter {
  // The typed overloads come last, because TypeScript 7 explains a wrong call by the last one.
  /** Starts a run, and waits for its result. */
  run<Result = unknown>(workflow: string, options?: StartOptions): Promise<Result>;
  run<Args extends unknown[], Result>(
    workflow: Workflow<Args, Result>,
    ...options: NoInfer<OptionsFor<Args>>
  ): Promise<Stored<Result>>;
  /** Returns when the start is on disk. */
  start<Result = unknown>(workflow: string, options?: StartOptions): Promise<Handle<Result>>;
  start<Args extends unknown[], Result>(
    workflow: Workflow<Args, Result>,
    ...options: NoInfer<OptionsFor<Args>>
  ): Promise<Handle<Stored<Result>>>;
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
  const start = async (
    workflow: { name: string } | string,
    options: StartOptions = {},
  ): Promise<Handle<never>> => {
    const name = typeof workflow === 'string' ? workflow : workflow?.name;
    const request = startRequest(name, options, taskQueue);
    if (typeof workflow !== 'string') warnOfOldCode(workflow, request.taskQueue.name);
    const permit = eager(name, request.taskQueue.name);
    try {
      const { runId, eagerWorkflowTask } = await connection.call('StartWorkflowExecution', {
        ...request,
        requestEagerExecution: permit !== undefined,
      });
      return new RunHandle(connection, request.workflowId, runId, permit?.(eagerWorkflowTask));
    } catch (error) {
      void permit?.();
      if (!(error instanceof ServerError && error.code === 'ALREADY_EXISTS')) throw error;
      if (options.ifExists !== 'join') throw new AlreadyStartedError(request.workflowId);
      return new RunHandle(connection, request.workflowId);
    }
  };
  return {
    start,
    run: async (workflow: { name: string } | string, options?: StartOptions) =>
      (await start(workflow, options)).result(),
    handle(workflowId) {
      checkName(workflowId, 'the workflow id');
      return new RunHandle(connection, workflowId);
    },
  };
}

type StartRequest = Request<'StartWorkflowExecution'> & {
  workflowId: string;
  taskQueue: { name: string };
};

function startRequest(name: string, options: StartOptions, defaultQueue: string): StartRequest {
  checkName(name, 'the name of the workflow to start');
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
  return {
    workflowId: id,
    workflowType: { name },
    taskQueue: { name: taskQueue },
    input: pack(args, `the input of workflow "${name}"`),
    workflowTaskTimeout: toTaskTimeout(options.taskTimeout),
    workflowIdReusePolicy: ifExists === 'join' ? REJECT_DUPLICATE : undefined,
    requestId: randomUUID(),
  };
}
