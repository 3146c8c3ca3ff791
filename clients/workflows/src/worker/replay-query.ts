// Answers the query of `steadfast replay` with the request that would end a workflow task. It runs
// no step: a step that is due shows as its marker.

import type { Machine } from '../run/machine.js';
import { markerCommand } from '../run/marker.js';
import { ResultType } from '../run/queries.js';
import { toFailure } from '../wire/failures.js';
import type { Command, HistoryEvent, QueryResult } from '../wire/messages.js';
import { rpcs } from '../wire/rpcs.js';

export const REPLAY_QUERY = '__steadfast_replay';

export async function answerReplayQuery(
  machine: Machine,
  history: readonly HistoryEvent[],
): Promise<QueryResult> {
  machine.run.calls.keepStacks();
  await machine.take(history);
  if (machine.isStranded) machine.endStranded();
  if (machine.fault) {
    const failure = toFailure(machine.fault);
    return answerWith('Failed', rpcs.RespondWorkflowTaskFailed.request.encode({ failure }));
  }
  const commands = nextCommands(machine);
  return answerWith('Completed', rpcs.RespondWorkflowTaskCompleted.request.encode({ commands }));
}

function nextCommands({ close, commands, dueSteps }: Machine): Command[] {
  if (close) return [close];
  const steps = dueSteps.map(({ number, name, attempt }) =>
    markerCommand({ number, name, attempt, state: 'running' }),
  );
  return [...steps, ...commands.take()];
}

function answerWith(end: 'Completed' | 'Failed', request: string): QueryResult {
  const data = Buffer.from(request, 'latin1');
  const metadata = {
    encoding: Buffer.from('binary/protobuf'),
    messageType: Buffer.from(`temporal.api.workflowservice.v1.RespondWorkflowTask${end}Request`),
  };
  return { resultType: ResultType.answered, answer: [{ metadata, data }] };
}
