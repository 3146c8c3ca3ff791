// Checks code against a history, as a worker does before it goes on with a run.

import { Machine } from '../run/machine.js';
import { recordedEdition } from '../run/flags.js';
import { Fault } from '../wire/failures.js';
import type { HistoryEvent } from '../wire/messages.js';
import { listenForRejections } from '../worker/rejections.js';
import { byName } from '../worker/worker.js';
import type { AnyWorkflow } from '../workflow.js';
import { readHistory, withNulls } from './history.js';

/** The ways in which a run's own code ends it. */
const ENDS = [
  { event: 'workflowExecutionCompleted', command: 'completeWorkflowExecution', name: 'a result' },
  { event: 'workflowExecutionFailed', command: 'failWorkflowExecution', name: 'an error' },
  {
    event: 'workflowExecutionCanceled',
    command: 'cancelWorkflowExecution',
    name: 'a cancellation',
  },
  {
    event: 'workflowExecutionContinuedAsNew',
    command: 'continueAsNewWorkflowExecution',
    name: 'continueAsNew',
  },
];

/** A worker learns these from its task. Without one, they come from the first event. */
interface Start {
  workflowId?: string;
  originalExecutionRunId?: string;
  taskQueue?: { name?: string };
}

/**
 * Rejects if the code does not fit the history. It needs no server, and runs no step. The history
 * is the JSON of Temporal's CLI, the web UI or the HTTP API: as text, as bytes, or parsed.
 */
export async function replay(
  history: string | Uint8Array | object,
  workflows: AnyWorkflow | readonly AnyWorkflow[],
): Promise<void> {
  const named = byName([workflows].flat());
  const events = readHistory(history);
  if (recordedEdition(events) !== 1) listenForRejections();
  const fault = await findFault(events, named);
  if (!fault) return;
  const otherReading = withNulls(events);
  if (!otherReading || (await findFault(otherReading, named))) throw fault;
}

async function findFault(
  events: HistoryEvent[],
  workflows: ReadonlyMap<string, AnyWorkflow>,
): Promise<Error | undefined> {
  const start = events[0]?.workflowExecutionStarted as Start;
  const facts = {
    workflowId: start.workflowId ?? '',
    runId: start.originalExecutionRunId ?? '',
    taskQueue: start.taskQueue?.name ?? '',
    bytesMax: Infinity,
  };
  const machine = new Machine(facts, workflows, { onWarning() {}, onLateFault() {} });
  await machine.take(events);
  if (machine.isStranded) machine.endStranded();
  return machine.fault ?? compareEnds(machine, events.at(-1) ?? {});
}

/** No worker replays a closed run to go on with it, so the machine does not check its end. */
function compareEnds(machine: Machine, lastEvent: HistoryEvent): Error | undefined {
  const recorded = ENDS.find(({ event }) => event in lastEvent);
  if (!recorded) return undefined;
  const { close } = machine;
  const actual = close && ENDS.find(({ command }) => command in close);
  if (actual === recorded) return undefined;
  const error = close?.failWorkflowExecution?.failure?.message;
  const now = actual ? `ends with ${actual.name}` : `waits for ${describeWaits(machine)}`;
  const change = `the run ended with ${recorded.name}, and the code now ${now}`;
  const detail = error ? `: ${error}` : '';
  return new Fault('ChangedCode', `the workflow's code has changed: ${change}${detail}`);
}

function describeWaits(machine: Machine): string {
  const labels = Array.from(machine.run.calls.open.values(), (call) => call.label);
  return labels.slice(-3).join(' and ') || 'something other than ctx';
}
