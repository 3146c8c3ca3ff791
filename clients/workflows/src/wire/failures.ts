// Errors as a history has them.

import { inspect } from 'node:util';
import type { NonRetryableError } from '../errors.js';
import { isError, nameOfError } from '../values/classes.js';
import { withDateHint } from '../values/dates.js';
import { addDetails, toDetails } from './details.js';
import type { Failure } from './messages.js';

export const SDK_NAME = 'steadfast-workflows';
const TEXT_MAX = 8000;
const CAUSES_MAX = 5;
export const UNREADABLE: Failure = {
  message: 'the thrown value cannot be read, because a getter of it throws',
  source: SDK_NAME,
  applicationFailureInfo: { type: 'Error' },
};

/**
 * A mistake in a workflow's code. It fails the workflow task and not the run, so a deployment can
 * mend it.
 */
export class Fault extends Error {
  constructor(
    override readonly name:
      | 'ChangedCode'
      | 'UnknownWorkflow'
      | 'DuplicateStep'
      | 'ForeignAwait'
      | 'UnknownMarker'
      | 'CrashLoop'
      | 'HistoryLimit'
      | 'EndlessLoop',
    message: string,
  ) {
    super(message);
    // This is noticed outside the workflow, so its frames would point to the code that has started
    // the run.
    if (name === 'ForeignAwait') this.stack = `${name}: ${message}`;
  }
}

export function toFailure(thrown: unknown, depth = 0): Failure {
  try {
    const error: Partial<NonRetryableError & AggregateError> =
      typeof thrown === 'object' && thrown !== null ? thrown : {};
    const message = typeof error.message === 'string' ? error.message : textOf(thrown);
    const type = nameOfError(error);
    const isAggregate =
      thrown instanceof AggregateError || (isError(thrown) && type === 'AggregateError');
    const cause = error.cause ?? (isAggregate ? error.errors?.[0] : undefined);
    return {
      message: cut(type === 'TypeError' ? withDateHint(message || type) : message || type),
      source: SDK_NAME,
      stackTrace: typeof error.stack === 'string' ? cut(error.stack) : undefined,
      applicationFailureInfo: {
        type: cut(type),
        nonRetryable: error.nonRetryable === true,
        details: toDetails(error),
      },
      cause: cause !== undefined && depth < CAUSES_MAX ? toFailure(cause, depth + 1) : undefined,
    };
  } catch {
    return UNREADABLE;
  }
}

function textOf(thrown: unknown): string {
  return typeof thrown === 'string' ? thrown : inspect(thrown);
}

/** The result equals what comes back from the server, so code sees the same text at a replay. */
function cut(text: string): string {
  return Buffer.from(text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX)}…` : text).toString();
}

export function toError(failure: Failure = {}): Error {
  const error = new Error(failure.message, failure.cause && { cause: toError(failure.cause) });
  error.name =
    failure.applicationFailureInfo?.type || (failure.timeoutFailureInfo ? 'TimeoutError' : 'Error');
  error.stack = failure.stackTrace || `${error.name}: ${error.message}`;
  const details = failure.applicationFailureInfo?.details;
  if (details?.length) addDetails(error, details, failure.source === SDK_NAME);
  return error;
}
