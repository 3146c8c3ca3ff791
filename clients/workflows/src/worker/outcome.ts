// What an attempt of a step or an activity has come to.

import type { Connection } from '../transport/connection.js';
import { isError, nameOfError } from '../values/classes.js';
import { SDK_NAME, UNREADABLE, toFailure } from '../wire/failures.js';
import type { Failure, Payload } from '../wire/messages.js';
import { packResult } from '../wire/payloads.js';

const MINIFIED_NAME_MAX = 2;

export interface Outcome {
  result?: Payload[];
  failure?: Failure;
  /** What the code has thrown. */
  error?: unknown;
}

/** Runs the body. A result that is too large is not retried, because the work is done. */
export async function outcomeOf(
  body: () => unknown,
  label: string,
  bytesMax: number,
  keepsDates: boolean,
): Promise<Outcome> {
  let value: unknown;
  try {
    value = await body();
  } catch (error) {
    return failedWith(error);
  }
  try {
    return { result: packResult(value, `the result of ${label}`, bytesMax, keepsDates) };
  } catch (error) {
    const applicationFailureInfo = { type: 'PayloadError', nonRetryable: true };
    const { message } = error as Error;
    return { failure: { message, source: SDK_NAME, applicationFailureInfo } };
  }
}

export function failedWith(error: unknown): Outcome {
  return { failure: toFailure(error), error };
}

/** The name from the source is gone, so code that compares `cause.name` would fail in silence. */
export function reportMinifiedClass(connection: Connection, { error, failure }: Outcome): void {
  if (failure === UNREADABLE || !isError(error) || error.name !== 'Error') return;
  const name = nameOfError(error);
  if (name.length > MINIFIED_NAME_MAX) return;
  const message =
    `an error is stored with the name "${name}", so a minifier seems to have renamed its class; ` +
    "set the name in the class, as in name = 'CardDeclined'";
  connection.report(new Error(message, { cause: error }));
}
