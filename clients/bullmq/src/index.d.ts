import type { ConnectionOptions as TlsOptions } from 'node:tls';
// @ts-ignore BullMQ 5 has no backends.
import type { BackendFactory, IQueueBackend, Job } from 'bullmq';

export interface SteadfastOptions {
  /** The server's HTTP port. Default: `STEADFAST_JOBS_URL`, `STEADFAST_URL`, or `http://127.0.0.1:7243`. */
  url?: string;
  /** Default: `STEADFAST_JOBS_NAMESPACE`, `STEADFAST_NAMESPACE` if the URL comes from `STEADFAST_URL`, or `default`. */
  namespace?: string;
  /** An API key or a JWT. A function is called for each connection. Default: `STEADFAST_API_KEY`. */
  apiKey?: string | (() => string | Promise<string>);
  /** For an `https` URL: `ca`, and `cert` and `key` for mutual TLS. */
  tls?: TlsOptions;
  /**
   * How long a call of a `Queue` or `FlowProducer` waits for a server that is away. Default: 30,000, or 5 minutes in a process that
   * runs jobs. Workers and `QueueEvents` wait without a limit.
   */
  timeoutMs?: number;
}

export interface GroupLimits {
  /** How many jobs of a group may be active, over all workers. */
  concurrency?: number;
  /** How many jobs of a group may begin within `duration` milliseconds. */
  limit?: { max: number; duration: number };
}

/** What `queue.getBackend()` returns. */
export interface SteadfastBackend extends IQueueBackend {
  /** Replaces the settings of one group. */
  configureGroup(id: string, settings: GroupLimits & { paused?: boolean }): Promise<void>;
  /** No job of the group begins for so long. */
  rateLimitGroup(id: string, durationMs: number): Promise<void>;
  getGroups(): Promise<{ id: string; waiting: number; active: number; paused: boolean }[]>;
  /** Any operation of the server's job protocol, on this queue. */
  call(operation: string, args?: object): Promise<any>;
}

/** The argument for BullMQ's `setDefaultBackendFactory`. All its queues and workers share one connection. */
export function steadfast(options?: SteadfastOptions): BackendFactory<SteadfastBackend, any>;

/**
 * Moves each copy of BullMQ 5, BullMQ 6 and Bull 4 in this thread to Steadfast, also those that are loaded later. Any other version
 * stops the program. `node --import steadfast-bullmq/register` calls it without options.
 *
 * `bundled` takes all exports of a BullMQ that is part of a bundle.
 */
export function register(options?: SteadfastOptions & { bundled?: object }): void;

/**
 * A processor that gives `handle` up to `size` jobs at a time. The worker's `concurrency` must be at least `size`. A smaller batch
 * begins `timeoutMs` (default: 100) after its first job.
 *
 * `handle` may return a result for each job. An `Error` among them fails that job. If `handle` throws, all its jobs fail.
 */
export function inBatches<Data = any, Result = any>(
  handle: (jobs: Job<Data, Result>[]) => Promise<(Result | Error)[] | void>,
  options: { size: number; timeoutMs?: number },
): (job: Job<Data, Result>) => Promise<Result>;

type JsonValue = string | number | boolean | null | undefined | readonly JsonValue[] | { readonly [key: string]: JsonValue };

/** A value after `JSON.stringify` and `JSON.parse`. A `Date` becomes a string, and a `bigint` cannot be stored. */
export type AsJson<T> = unknown extends T ? T : [T] extends [JsonValue] ? T : Converted<T>;

type Converted<T> = T extends { toJSON(): infer Json }
  ? Json
  : T extends bigint
    ? never
    : T extends (...args: any[]) => unknown
      ? undefined
      : T extends ReadonlyMap<any, any> | ReadonlySet<any> | ArrayBufferView
        ? {}
        : T extends object
          ? { [Key in keyof T]: AsJson<T[Key]> }
          : T;

export interface StepContext {
  /** The same in each attempt of this step. */
  idempotencyKey: string;
}

/**
 * Runs `run` and stores its result with the job. A later attempt gets that result, and does not call `run`.
 *
 * `job` is the one that the processor has got, from BullMQ 5, BullMQ 6 or Bull. `name` must be unique in the attempt. A step that is
 * interrupted runs again, with the same `idempotencyKey`.
 */
export function step<T>(job: { id?: string | number; attemptsMade: number }, name: string, run: (context: StepContext) => T): Promise<AsJson<Awaited<T>>>;

/** When a job has completed, the server starts or signals a workflow. */
export interface Then {
  workflowId: string;
  /** With `taskQueue`. Together with `signal`, the workflow only starts if it does not run. */
  workflowType?: string;
  taskQueue?: string;
  signal?: string;
  /** Also when the job has failed for good. */
  alsoOnFailure?: boolean;
}

declare module 'bullmq' {
  interface BaseJobOptions {
    /** Groups take turns. `add` fails if `maxSize` jobs of the group wait. */
    group?: { id: string | number; maxSize?: number };
    then?: Then;
  }
  interface WorkerOptions {
    /** For each group that has no limits of its own. */
    group?: GroupLimits;
  }
}
