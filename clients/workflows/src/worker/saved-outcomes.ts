// Only a task can record a marker, and a worker has none if the run is paused or the task was lost.
// If it stops then, it saves each outcome in a wake signal, and the run's next worker records it.

import { randomUUID } from 'node:crypto';
import { ClosedError } from '../errors.js';
import { WAKE_SIGNAL } from '../run/signals.js';
import { type HistoryEvent, type Payload, failure as failureType } from '../wire/messages.js';
import { jsonPayload, unpack } from '../wire/payloads.js';
import { message } from '../wire/protobuf.js';
import type { Attempt, Progress } from './attempt.js';
import type { Host } from './host.js';
import { type Execution, isLostTask } from './lease.js';

const envelope = message({ failure: [1, failureType] });

/** The signal's first value. The result follows it. */
interface Header extends Omit<Progress, 'result' | 'failure'> {
  key: string;
  /** The envelope, in base64. */
  failure?: string;
}

/** Waits for the end of the attempt. Never rejects. */
export async function saveOutcome(
  { connection, attempts }: Host,
  workflowExecution: Execution,
  attempt: Attempt,
): Promise<void> {
  await attempt.ended;
  if (!attempts.isOrphan(attempt)) return;
  const { result = [], failure, ...facts } = attempt.progress;
  const header = {
    ...facts,
    key: attempt.key,
    failure: failure && btoa(envelope.encode({ failure })),
  };
  const input = [jsonPayload(header), ...result];
  const request = { workflowExecution, signalName: WAKE_SIGNAL, input, requestId: randomUUID() };
  try {
    await connection.call('SignalWorkflowExecution', request, { retryFor: Infinity });
  } catch (cause) {
    if (isLostTask(cause) || cause instanceof ClosedError) return;
    const what = `a step of workflow "${workflowExecution.workflowId}" will run again`;
    connection.report(new Error(`${what}: ${(cause as Error).message}`, { cause }));
  }
}

/** By the keys of their attempts. A key names its run, so a reset does not inherit an outcome. */
export function savedOutcomes(history: readonly HistoryEvent[]): Map<string, Progress> {
  const outcomes = new Map<string, Progress>();
  for (const { workflowExecutionSignaled: signal } of history) {
    const entry = signal?.signalName === WAKE_SIGNAL && signal.input && read(signal.input);
    if (entry) outcomes.set(...entry);
  }
  return outcomes;
}

function read(input: Payload[]): [string, Progress] | undefined {
  try {
    const { key, failure, ...facts } = unpack(input.slice(0, 1), 'an outcome')[0] as Header;
    if (typeof facts.endedAt !== 'number') return undefined;
    if (!failure) return [key, { ...facts, result: input.slice(1) }];
    return [key, { ...facts, ...envelope.decode(Buffer.from(failure, 'base64')) }];
  } catch {
    // Somebody else has sent the signal, and it only causes a task.
    return undefined;
  }
}
