// Polls for tasks, and stops gracefully.

import { AsyncResource } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { type Activity, runActivity } from './activities.js';
import { Attempts } from './attempts.js';
import { CLIENT_OPTIONS, type ClientOptions, type EagerPermit, type Starter, createStarter, taskQueueOf } from './client.js';
import { Connection } from './connection.js';
import { Driver, type Ending } from './driver.js';
import type { Response, TaskQueue, WorkflowTask } from './messages.js';
import { checkCount, checkOptions, toMilliseconds } from './options.js';
import { Permits } from './permits.js';
import { spareBranches } from './rejections.js';
import { waitUntil } from './wait.js';
import type { Duration, Workflow } from './workflow.js';

const POLLERS = 8;
const STICKY = 2;
const POLL_TIMEOUT = 20_000;
/** The pause after a poll that the server has refused. */
const REFUSAL_PAUSE = 2000;
/** At a stop: how long polls may take to end, and how long the last commits. */
const WIND_DOWN = 2000;

export interface WorkerOptions extends ClientOptions {
  workflows?: readonly Workflow[];
  /** Functions that `ctx.activity`, or a workflow in another SDK, can call by name. */
  activities?: Readonly<Record<string, Activity>>;
  /** How many runs it works on at a time, and how many activities. Runs that wait do not count. The default is 200. */
  concurrency?: number;
}

export interface Worker extends Starter {
  /** Lets running steps end and commits them, but leaves further ones to other workers. After `grace`, 30 seconds by default, it aborts them. */
  stop(options?: { grace?: Duration }): Promise<void>;
}

/** Returns when the server has answered. The worker keeps the process alive until it stops. */
export async function serve(options: WorkerOptions): Promise<Worker> {
  checkOptions(options, ['workflows', 'activities', 'concurrency', ...CLIENT_OPTIONS], 'serve');
  const worker = new Host(options);
  await worker.start();
  let stopped: Promise<void> | undefined;
  return {
    ...createStarter(worker.connection, worker.taskQueue, (workflow, taskQueue) => worker.eagerPermit(workflow, taskQueue)),
    async stop(stopOptions = {}) {
      checkOptions(stopOptions, ['grace'], 'stop');
      await (stopped ??= worker.stop(toMilliseconds(stopOptions.grace ?? 30_000, 'grace')));
    },
  };
}

type Poll = 'PollWorkflowTaskQueue' | 'PollActivityTaskQueue';

/** What the runs and the activities of a worker share. */
export class Host {
  readonly connection: Connection;
  readonly workflows: ReadonlyMap<string, Workflow>;
  readonly attempts = new Attempts();
  readonly taskQueue: string;
  readonly stickyQueue: TaskQueue;
  bytesMax = 2 << 20;
  isStopping = false;
  readonly #activities: ReadonlyMap<string, Activity>;
  readonly #concurrency: number;
  readonly #runPermits: Permits;
  readonly #endOfPolls = new AbortController();
  /** A run must not see the AsyncLocalStorage of the code that has started it, because a replay would not. */
  readonly #scope = new AsyncResource('Worker');
  readonly #drivers = new Set<Driver>();
  readonly #polls = new Set<Promise<unknown>>();
  readonly #tasks = new Set<Promise<unknown>>();

  constructor(options: WorkerOptions) {
    this.workflows = byName(options.workflows ?? []);
    this.#activities = new Map(Object.entries(options.activities ?? {}).filter(([, activity]) => typeof activity === 'function'));
    if (this.workflows.size + this.#activities.size === 0) throw new TypeError('serve needs workflows or activities');
    this.#concurrency = options.concurrency ?? 200;
    checkCount(this.#concurrency, 'concurrency');
    this.#runPermits = new Permits(this.#concurrency);
    this.taskQueue = taskQueueOf(options);
    this.stickyQueue = { name: randomUUID(), kind: STICKY, normalName: this.taskQueue };
    this.connection = new Connection(options);
    setMaxListeners(0, this.#endOfPolls.signal);
  }

  async start(): Promise<void> {
    const { namespaceInfo } = await this.connection.call('DescribeNamespace', {});
    this.bytesMax = namespaceInfo?.limits?.blobSizeLimitError || this.bytesMax;
    process.off('unhandledRejection', spareBranches).prependListener('unhandledRejection', spareBranches);
    // This queue only brings lost tasks back, whose runs still hold their permits.
    if (this.workflows.size > 0) void this.#poll('PollWorkflowTaskQueue', new Permits(Infinity), (task) => this.#drive(task), this.stickyQueue);
    const activityPermits = new Permits(this.#concurrency);
    for (let poller = 0; poller < Math.min(POLLERS, this.#concurrency); poller++) {
      if (this.workflows.size > 0) void this.#poll('PollWorkflowTaskQueue', this.#runPermits, (task) => this.#drive(task));
      if (this.#activities.size > 0) void this.#poll('PollActivityTaskQueue', activityPermits, (task) => runActivity(this, this.#activities, task));
    }
  }

  eagerPermit(workflow: string, taskQueue: string): EagerPermit | undefined {
    if (this.isStopping || taskQueue !== this.taskQueue || !this.workflows.has(workflow) || !this.#runPermits.tryAcquire()) return undefined;
    let use!: (task?: WorkflowTask) => void;
    const arrival = new Promise<WorkflowTask | undefined>((resolve) => (use = resolve));
    const ending = this.#track(this.#runPermits, arrival.then((task) => (task?.taskToken?.length ? this.#drive(task) : undefined)));
    return (task) => {
      use(task);
      return ending;
    };
  }

  async stop(grace: number): Promise<void> {
    const end = Date.now() + grace;
    this.isStopping = true;
    // The server ends the polls, so that no task is on its way here when they are aborted.
    const request = { stickyTaskQueue: this.stickyQueue.name, workerInstanceKey: this.stickyQueue.name, taskQueue: this.taskQueue };
    await waitUntil(end, this.connection.call('ShutdownWorker', request, { patience: 0 }).catch(() => this.#endOfPolls.abort()));
    await waitUntil(Date.now() + WIND_DOWN, Promise.all(this.#polls));
    this.#endOfPolls.abort();
    await waitUntil(end, Promise.all(this.#tasks));
    for (const driver of this.#drivers) driver.giveUp();
    if (this.#drivers.size > 0) await waitUntil(Date.now() + WIND_DOWN, Promise.all(this.#tasks));
    this.connection.close();
    this.attempts.forgetAll();
  }

  async #poll<Name extends Poll>(name: Name, permits: Permits, run: (task: Response<Name>) => Promise<unknown>, taskQueue: TaskQueue = { name: this.taskQueue }): Promise<void> {
    for (await permits.acquire(); !this.isStopping; await permits.acquire()) {
      const polled = this.#pollOnce(name, taskQueue).then((task) => (task ? void this.#track(permits, run(task)) : permits.release()));
      this.#polls.add(polled);
      await polled;
      this.#polls.delete(polled);
    }
  }

  async #pollOnce<Name extends Poll>(name: Name, taskQueue: TaskQueue): Promise<Response<Name> | undefined> {
    const { signal } = this.#endOfPolls;
    const request = { taskQueue, workerInstanceKey: this.stickyQueue.name };
    try {
      const task = await this.connection.call<Poll>(name, request, { timeout: POLL_TIMEOUT, patience: Infinity, signal });
      return task.taskToken?.length ? (task as Response<Name>) : undefined;
    } catch (error) {
      if (this.isStopping) return undefined;
      this.connection.report(new Error(`the worker cannot poll the task queue "${this.taskQueue}": ${(error as Error).message}`, { cause: error }));
      await this.connection.pause(REFUSAL_PAUSE, signal);
      return undefined;
    }
  }

  #drive(task: WorkflowTask): Promise<Ending> {
    const driver = new Driver(this, task);
    this.#drivers.add(driver);
    return this.#scope.runInAsyncScope(() => driver.drive()).finally(() => this.#drivers.delete(driver));
  }

  /** The task holds its permit until it ends, and a stop waits for it. */
  async #track<T>(permits: Permits, task: Promise<T>): Promise<T> {
    this.#tasks.add(task);
    const value = await task;
    this.#tasks.delete(task);
    permits.release();
    return value;
  }
}

function byName(workflows: readonly Workflow[]): Map<string, Workflow> {
  if (!Array.isArray(workflows) || workflows.some((it) => typeof it?.run !== 'function')) {
    throw new TypeError('workflows must be an array of what workflow(name, function) returns');
  }
  const named = new Map<string, Workflow>(workflows.map((it) => [it.name, it]));
  const twin = workflows.find((it) => named.get(it.name) !== it);
  if (twin) throw new TypeError(`two workflows have the name "${twin.name}"`);
  return named;
}
