// The errors that users' code throws or catches.

import type { StoredError } from './types.js';
import { withDateHint } from './values/dates.js';

/** Throw this in a step or an activity to fail it without a retry. */
export class NonRetryableError extends Error {
  override name = 'NonRetryableError';
  /** Any error with this field has the same effect. */
  readonly nonRetryable = true;
}

/** A step has failed for good. `cause` is its last error. */
export class StepError extends Error {
  override name = 'StepError';
  constructor(
    readonly step: string,
    readonly attempts: number,
    override readonly cause: StoredError,
  ) {
    const times = attempts > 1 ? ` ${attempts} times` : '';
    super(`step ${JSON.stringify(step)} failed${times}: ${cause.message}`);
  }
}

/** An activity has failed for good, or has timed out. */
export class ActivityError extends Error {
  override name = 'ActivityError';
  constructor(
    readonly activity: string,
    override readonly cause: StoredError,
  ) {
    super(`activity ${JSON.stringify(activity)} failed: ${cause.message}`);
  }
}

/** A child workflow has ended without a result. */
export class ChildError extends Error {
  override name = 'ChildError';
  constructor(
    readonly workflowId: string,
    readonly status: 'failed' | 'cancelled' | 'terminated' | 'timed out',
    override readonly cause?: StoredError,
  ) {
    super(`child workflow ${JSON.stringify(workflowId)} ${describeEnd(status, cause)}`);
  }
}

/**
 * Somebody has cancelled the run, or the code has stopped the call. If this error leaves the
 * function of a cancelled run, that ends as cancelled.
 */
export class CancelledError extends Error {
  override name = 'CancelledError';
  constructor(message = 'the run is cancelled') {
    super(message);
  }
}

/** A run has ended without a result. */
export class WorkflowFailedError extends Error {
  override name = 'WorkflowFailedError';
  constructor(
    readonly workflowId: string,
    readonly status: 'failed' | 'cancelled' | 'terminated' | 'timed out',
    override readonly cause?: StoredError,
  ) {
    super(`workflow "${workflowId}" ${describeEnd(status, cause)}`);
  }
}

/** A run cannot go on with the code that its workers have. It is still open. */
export class WorkflowStuckError extends Error {
  override name = 'WorkflowStuckError';
  constructor(
    readonly workflowId: string,
    override readonly cause: StoredError,
  ) {
    super(
      `workflow "${workflowId}" is stuck, and goes on when a worker has corrected code: ` +
        withDateHint(cause.message),
    );
  }
}

/** A run has no such query, its function has thrown, or no worker has answered. */
export class QueryError extends Error {
  override name = 'QueryError';
  constructor(
    readonly workflowId: string,
    readonly query: string,
    reason: string,
  ) {
    super(`query "${query}" of workflow "${workflowId}" failed: ${reason}`);
  }
}

/** An open run has the same id. */
export class AlreadyStartedError extends Error {
  override name = 'AlreadyStartedError';
  constructor(readonly workflowId: string) {
    super(`workflow "${workflowId}" is already running; pass ifExists: 'join' to use that run`);
  }
}

/** A value cannot be stored, or a stored one cannot be read. */
export class PayloadError extends Error {
  override name = 'PayloadError';
}

/** The server has refused a call. `code` is gRPC's name for the status, such as NOT_FOUND. */
export class ServerError extends Error {
  override name = 'ServerError';
  constructor(
    readonly code: string,
    message: string,
  ) {
    super(message);
  }
}

/** No answer has come. The server may still have carried out the call. */
export class UnreachableError extends Error {
  override name = 'UnreachableError';
}

/** The client is closed, or the worker has stopped. Runs are not affected. */
export class ClosedError extends Error {
  override name = 'ClosedError';
  constructor() {
    super(
      'the connection to the server is closed; runs that have started go on without this process',
    );
  }
}

/**
 * Whether this error, if it leaves a workflow's function, makes the run wait for corrected code.
 * Do not compensate for it: that code will go on from the place of the mistake.
 */
export function isMistake(error: unknown): boolean {
  return [TypeError, ReferenceError, PayloadError].some((kind) => error instanceof kind);
}

function describeEnd(status: WorkflowFailedError['status'], cause?: Error): string {
  const verb = status === 'cancelled' || status === 'terminated' ? `was ${status}` : status;
  return cause ? `${verb}: ${cause.message}` : verb;
}

/** Lets `instanceof` accept the errors of other copies of this package, which bundlers make. */
function brand(name: string, type: { prototype: Error }): void {
  const mark = Symbol.for(`steadfast-workflows.${name}`);
  Object.defineProperty(type.prototype, mark, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // A user's subclass inherits this method, but must not accept its siblings.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return mark in (Object.getPrototypeOf(value ?? {}) ?? {});
    },
  });
}

/** A minifier renames the classes, but not these keys. */
const CLASSES = {
  NonRetryableError,
  StepError,
  ActivityError,
  ChildError,
  CancelledError,
  WorkflowFailedError,
  WorkflowStuckError,
  QueryError,
  AlreadyStartedError,
  PayloadError,
  ServerError,
  UnreachableError,
  ClosedError,
};
for (const [name, type] of Object.entries(CLASSES)) brand(name, type);
