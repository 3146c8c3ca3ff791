// The errors that users' code throws or catches.

/** Throw this in a step or an activity to fail it without a retry. */
export class NonRetryableError extends Error {
  override name = 'NonRetryableError';
  /** `instanceof` would miss the error of a second copy of this package. */
  readonly nonRetryable = true;
}

/** A step has failed for good. `cause` has the name, the message and the stack of its last error. */
export class StepError extends Error {
  override name = 'StepError';
  constructor(readonly step: string, readonly attempts: number, override readonly cause: Error) {
    super(`step ${JSON.stringify(step)} failed${attempts > 1 ? ` ${attempts} times` : ''}: ${cause.message}`);
  }
}

/** An activity has failed for good, or has timed out. */
export class ActivityError extends Error {
  override name = 'ActivityError';
  constructor(readonly activity: string, override readonly cause: Error) {
    super(`activity ${JSON.stringify(activity)} failed: ${cause.message}`);
  }
}

/** Somebody has cancelled the run. If this error leaves the workflow's function, the run ends as cancelled. */
export class CancelledError extends Error {
  override name = 'CancelledError';
  constructor() {
    super('the run is cancelled');
  }
}

/** A run has ended without a result. */
export class WorkflowFailedError extends Error {
  override name = 'WorkflowFailedError';
  constructor(readonly workflowId: string, readonly status: 'failed' | 'cancelled' | 'terminated' | 'timed out', override readonly cause?: Error) {
    const verb = status === 'cancelled' || status === 'terminated' ? 'was ' : '';
    super(`workflow "${workflowId}" ${verb}${status}${cause ? `: ${cause.message}` : ''}`);
  }
}

/** A run cannot go on with the code that its workers have. It is still open. */
export class WorkflowStuckError extends Error {
  override name = 'WorkflowStuckError';
  constructor(readonly workflowId: string, override readonly cause: Error) {
    super(`workflow "${workflowId}" is stuck, and goes on when a worker has corrected code: ${cause.message}`);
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
  constructor(readonly code: string, message: string) {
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
    super('the connection to the server is closed; runs that have started go on without this process');
  }
}
