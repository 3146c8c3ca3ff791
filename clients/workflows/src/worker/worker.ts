// Starts a worker, gives it tasks, and stops it gracefully.

import { AsyncResource } from 'node:async_hooks';
import { setMaxListeners } from 'node:events';
import {
  CLIENT_OPTIONS,
  type ClientOptions,
  type EagerPermit,
  type Starter,
  createStarter,
  taskQueueOf,
} from '../client/client.js';
import type { Ending } from '../client/handle.js';
import { guardProcess } from '../edition-1/guard.js';
import { checkCount, checkOptions, checkRunOptions, toMilliseconds } from '../options.js';
import { forgetWorker, replaceEarlierWorkers } from '../reloads.js';
import { currentScope } from '../run/scope.js';
import { Connection } from '../transport/connection.js';
import { type WaitListener, waitListeners } from '../waiting.js';
import type { ActivityTask, TaskQueue, WorkflowTask } from '../wire/messages.js';
import type { AnyWorkflow, Duration, Edition, Logger } from '../workflow.js';
import { type Activity, runActivity } from './activities.js';
import { Attempts } from './attempts.js';
import type { Driver } from './driver.js';
import { identityWithQueue, newStickyQueue } from './hand-back.js';
import type { Host, LoadedRun, LostTask } from './host.js';
import { LateFaults } from './late-faults.js';
import { LogSender } from './logs.js';
import { Permits } from './permits.js';
import { Polls } from './polls.js';
import { LruCache } from './lru-cache.js';
import { listenForRejections } from './rejections.js';
import { ServerFacts } from './server-facts.js';
import { Task } from './task.js';
import { IsolationLock } from './isolation.js';
import { waitUntil } from './wait.js';

const POLLERS = 8;
const STICKY_POLLERS = 2;
/** The bytes of a cached run are those of its history. */
const CACHE = { runs: 1000, bytes: 128 << 20 };
const LOST_TASKS_MAX = 10_000;
/** The server's settings, or the server itself, may change while a worker lives. */
const REFRESH_EVERY = 60_000;
const DEFAULT_GRACE = 30_000;
/** How long the last commits may take after the grace. */
const WIND_DOWN = 2000;
const WORKER_OPTIONS = [
  'workflows',
  'activities',
  'concurrency',
  'maxCrashes',
  'edition',
  'maxParallelSteps',
  'logger',
  'storeLogs',
  ...CLIENT_OPTIONS,
];

export interface WorkerOptions extends ClientOptions {
  workflows?: readonly AnyWorkflow[] | undefined;
  /** Functions that `ctx.activity`, or a workflow in another SDK, can call by name. */
  activities?: Readonly<Record<string, Activity>> | undefined;
  /**
   * How many runs execute steps at a time, and how many activities. Runs that wait do not count,
   * nor do steps and activities that wait for another run. The default is 200.
   */
  concurrency?: number | undefined;
  /** An attempt of a step fails when this many workers have died during it. The default is 3. */
  maxCrashes?: number | undefined;
  /** For the workflows that name none. Only the option of `workflow` tells the compiler. */
  edition?: Edition | undefined;
  /** How many steps of one run execute at a time, unless its workflow says so. */
  maxParallelSteps?: number | undefined;
  /** Where `ctx.log` writes. The default is the console. */
  logger?: Logger | undefined;
  /** Whether the server also keeps those lines with their run. It is off, as logs hold secrets. */
  storeLogs?: boolean | undefined;
}

export interface Worker extends Starter {
  /**
   * Lets running steps end and commits them, but leaves further ones to other workers. After
   * `grace`, 30 seconds by default, it aborts them.
   */
  stop(options?: { grace?: Duration }): Promise<void>;
}

/** Returns when the server has answered. The worker keeps the process alive until it stops. */
export async function serve(options: WorkerOptions): Promise<Worker> {
  checkOptions(options, WORKER_OPTIONS, 'serve');
  const host = new WorkerHost(options);
  await host.start();
  await replaceEarlierWorkers(host, options);
  let stopped: Promise<void> | undefined;
  return {
    ...createStarter(host.connection, host.taskQueue, (workflow, taskQueue) =>
      host.eagerPermit(workflow, taskQueue),
    ),
    async stop(stopOptions = {}) {
      checkOptions(stopOptions, ['grace'], 'stop');
      stopped ??= host.stop(toMilliseconds(stopOptions.grace ?? DEFAULT_GRACE, 'grace'));
      forgetWorker(host);
      await stopped;
    },
  };
}

class WorkerHost implements Host {
  readonly connection: Connection;
  readonly server: ServerFacts;
  readonly workflows: ReadonlyMap<string, AnyWorkflow>;
  readonly taskQueue: string;
  readonly stickyQueue: TaskQueue;
  readonly maxCrashes: number;
  readonly logger: Logger;
  readonly logs: LogSender | undefined;
  readonly attempts: Attempts;
  readonly permits: Permits;
  readonly lateFaults: LateFaults;
  readonly isolation = new IsolationLock();
  readonly cache = new LruCache<LoadedRun>(CACHE.runs, CACHE.bytes);
  readonly lostTasks = new LruCache<LostTask>(LOST_TASKS_MAX);
  readonly #stop = new AbortController();
  readonly stopping = this.#stop.signal;
  readonly #giveUp = new AbortController();
  readonly givenUp = this.#giveUp.signal;
  readonly #editions: (Edition | undefined)[];
  readonly #activities: ReadonlyMap<string, Activity>;
  readonly #activityPermits: Permits;
  readonly #concurrency: number;
  readonly #polls = new Polls(this);
  /** A run must not see the AsyncLocalStorage of its starter, because a replay would not. */
  readonly #scope = new AsyncResource('Worker');
  readonly #tasks = new Set<Task>();
  /** What a stop waits for. */
  readonly #work = new Set<Promise<unknown>>();
  #refresher?: NodeJS.Timeout;
  #endOfPolls?: Promise<void>;

  constructor(options: WorkerOptions) {
    checkRunOptions(options);
    this.workflows = withDefaults(byName(options.workflows ?? []), options);
    this.#editions =
      this.workflows.size > 0
        ? Array.from(this.workflows.values(), (it) => it.edition)
        : [options.edition];
    this.logger = checkedLogger(options.logger ?? console);
    this.#activities = functionsOf(options.activities ?? {});
    if (this.workflows.size + this.#activities.size === 0) {
      throw new TypeError('serve needs workflows or activities');
    }
    this.#concurrency = options.concurrency ?? 200;
    checkCount(this.#concurrency, 'concurrency');
    this.maxCrashes = options.maxCrashes ?? 3;
    checkCount(this.maxCrashes, 'maxCrashes');
    this.permits = new Permits(this.#concurrency);
    this.#activityPermits = new Permits(this.#concurrency);
    this.taskQueue = taskQueueOf(options);
    this.stickyQueue = newStickyQueue(this.taskQueue);
    this.connection = new Connection(options);
    this.connection.identity = identityWithQueue(this.connection.identity, this.stickyQueue);
    this.logs = storesLogs(options)
      ? new LogSender(this.connection, (work) => this.track(work))
      : undefined;
    this.server = new ServerFacts(this.connection);
    this.attempts = new Attempts(this.connection);
    this.lateFaults = new LateFaults(this.connection, (runId) => this.#interrupt(runId));
    setMaxListeners(0, this.stopping, this.givenUp);
  }

  async start(): Promise<void> {
    await this.server.load();
    this.#refresher = setInterval(() => void this.server.refresh(), REFRESH_EVERY).unref();
    if (this.#editions.every((edition) => edition === 2)) listenForRejections();
    else guardProcess();
    waitListeners.add(this.#lendPermit);
    if (this.workflows.size > 0) this.#pollForRuns();
    if (this.#activities.size > 0) this.#pollForActivities();
  }

  eagerPermit(workflow: string, taskQueue: string): EagerPermit | undefined {
    const isServed = taskQueue === this.taskQueue && this.workflows.has(workflow);
    if (!isServed || this.stopping.aborted || !this.permits.tryReserve()) return undefined;
    let use!: (task?: WorkflowTask) => void;
    const arrival = new Promise<WorkflowTask | undefined>((resolve) => (use = resolve));
    const ending = arrival.then((task) => {
      if (task?.taskToken?.length) return this.#handle(task, true);
      this.permits.endReservation();
      return undefined;
    });
    this.track(ending);
    return (task) => {
      use(task);
      return ending;
    };
  }

  async stop(grace: number): Promise<void> {
    const deadline = Date.now() + grace;
    await this.#endPolls(deadline);
    await this.#endWork(deadline);
    this.connection.close();
    this.attempts.forgetAll();
  }

  /** Stops in the background, but goes on as a client. Returns when it takes no more tasks. */
  async retire(): Promise<void> {
    const deadline = Date.now() + DEFAULT_GRACE;
    await this.#endPolls(deadline);
    void this.#endWork(deadline).then(() => this.attempts.forgetAll());
  }

  #endPolls(deadline: number): Promise<void> {
    this.#stop.abort();
    this.cache.clear();
    clearInterval(this.#refresher);
    for (const { driver } of this.#tasks) driver?.wake();
    this.#endOfPolls ??= this.#polls.end(deadline);
    return this.#endOfPolls;
  }

  async #endWork(deadline: number): Promise<void> {
    if (!this.attempts.isEmpty && Date.now() < deadline) await this.#drainAttempts(deadline);
    await waitUntil(deadline, this.#drain());
    for (const { driver } of this.#tasks) driver?.giveUp();
    this.#giveUp.abort();
    if (this.#work.size > 0) await waitUntil(Date.now() + WIND_DOWN, this.#drain());
    waitListeners.delete(this.#lendPermit);
  }

  /** Work may leave further work behind. */
  async #drain(): Promise<void> {
    while (this.#work.size > 0) await Promise.all(this.#work);
  }

  /** If the server restarts during the stop, runs must still come back to their attempts. */
  async #drainAttempts(deadline: number): Promise<void> {
    const polls = new Polls(this);
    this.#pollStickyQueue(polls);
    await waitUntil(deadline, this.#drain());
    await polls.end(deadline);
  }

  #pollStickyQueue(polls: Polls): void {
    const onTask = (task: WorkflowTask): void => this.track(this.#handle(task, false));
    for (let poller = 0; poller < STICKY_POLLERS; poller++) {
      void polls.repeat('PollWorkflowTaskQueue', this.stickyQueue, onTask);
    }
  }

  #pollForRuns(): void {
    const queue = { name: this.taskQueue };
    const onTask = (task: WorkflowTask): void => this.track(this.#handle(task, true));
    this.#pollStickyQueue(this.#polls);
    for (let poller = 0; poller < Math.min(POLLERS, this.#concurrency); poller++) {
      void this.#polls.repeat('PollWorkflowTaskQueue', queue, onTask, this.permits);
    }
  }

  #pollForActivities(): void {
    const queue = { name: this.taskQueue };
    const permits = this.#activityPermits;
    const onTask = (task: ActivityTask): void => {
      this.track(runActivity(this, this.#activities, task, permits));
    };
    for (let poller = 0; poller < Math.min(POLLERS, this.#concurrency); poller++) {
      void this.#polls.repeat('PollActivityTaskQueue', queue, onTask, permits);
    }
  }

  async #handle(received: WorkflowTask, isReserved: boolean): Promise<Ending> {
    const task = new Task(this, received);
    this.#tasks.add(task);
    const ending = await this.#scope.runInAsyncScope(() => task.handle(isReserved));
    this.#tasks.delete(task);
    return ending;
  }

  track(work: Promise<unknown>): void {
    this.#work.add(work);
    void work.then(() => this.#work.delete(work));
  }

  driverOf(runId: string): Driver | undefined {
    return [...this.#tasks].findLast((it) => it.runId === runId && it.driver?.canBeWoken)?.driver;
  }

  #interrupt(runId: string): boolean {
    const tasks = [...this.#tasks].filter((it) => it.runId === runId && it.driver?.canBeWoken);
    for (const { driver } of tasks) driver?.wake();
    return tasks.length > 0;
  }

  readonly #lendPermit: WaitListener = () => {
    const scope = currentScope();
    if (scope?.activity) return this.#activityPermits.lend(scope.activity.claimId);
    return scope?.kind === 'step' ? this.permits.lend(scope.run.facts.runId) : undefined;
  };
}

export function byName(workflows: readonly AnyWorkflow[]): Map<string, AnyWorkflow> {
  if (!Array.isArray(workflows) || workflows.some((it) => typeof it?.run !== 'function')) {
    throw new TypeError('workflows must be an array of what workflow(name, function) returns');
  }
  const named = new Map<string, AnyWorkflow>(workflows.map((it) => [it.name, it]));
  const twin = workflows.find((it) => named.get(it.name) !== it);
  if (twin) throw new TypeError(`two workflows have the name "${twin.name}"`);
  return named;
}

function withDefaults(
  workflows: Map<string, AnyWorkflow>,
  options: WorkerOptions,
): Map<string, AnyWorkflow> {
  for (const [name, workflow] of workflows) {
    const { edition = options.edition, maxParallelSteps = options.maxParallelSteps } = workflow;
    workflows.set(name, { ...workflow, edition, maxParallelSteps } as AnyWorkflow);
  }
  return workflows;
}

function checkedLogger(logger: Logger): Logger {
  const levels = ['debug', 'info', 'warn', 'error'] as const;
  if (levels.every((level) => typeof logger[level] === 'function')) return logger;
  throw new TypeError(`logger must have the methods ${levels.join(', ')}`);
}

/** The text "false" of an environment variable must not turn it on. */
function storesLogs({ storeLogs = false }: WorkerOptions): boolean {
  if (typeof storeLogs !== 'boolean') throw new TypeError('storeLogs must be true or false');
  return storeLogs;
}

/** The activities may be a module, which also exports other things. */
function functionsOf(activities: Readonly<Record<string, Activity>>): Map<string, Activity> {
  return new Map(Object.entries(activities).filter(([, value]) => typeof value === 'function'));
}
