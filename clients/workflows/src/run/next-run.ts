// What a continue-as-new passes to the next run. The unread signals go in its header.

import { PayloadError } from '../errors.js';
import {
  type Command,
  CommandType,
  type HistoryEvent,
  type Payload,
  history,
} from '../wire/messages.js';
import { pack, sizeOf } from '../wire/payloads.js';
import type { RunFacts } from './scope.js';
import type { Signal } from './signals.js';

export type Start = NonNullable<HistoryEvent['workflowExecutionStarted']>;

/** The id of the sending run follows, because a retry or a cron schedule copies the header. */
const FIELD = 'steadfast-signals-';

/** The server keeps the type, the task queue and the timeouts by itself. */
export function continueCommand(
  { runId, bytesMax }: RunFacts,
  { header, memo, searchAttributes }: Start,
  input: Payload[],
  unread: readonly Signal[],
): Command {
  const inherited = Object.entries(header?.fields ?? {}).filter(([key]) => !key.startsWith(FIELD));
  const fields = Object.fromEntries(inherited);
  if (unread.length > 0) fields[FIELD + runId] = packSignals(unread, bytesMax - sizeOf(input));
  return {
    commandType: CommandType.continueAsNewWorkflowExecution,
    continueAsNewWorkflowExecution: { input, header: { fields }, memo, searchAttributes },
  };
}

export function inheritedSignals({ header, continuedExecutionRunId }: Start): Signal[] {
  const data = header?.fields?.[FIELD + continuedExecutionRunId]?.data;
  const events = (data && history.decode(data).events) ?? [];
  return events.map(({ workflowExecutionSignaled: signal }) => ({
    name: signal?.signalName ?? '',
    input: signal?.input ?? [],
  }));
}

function packSignals(signals: readonly Signal[], bytesMax: number): Payload | undefined {
  const events = signals.map(({ name, input }) => ({
    workflowExecutionSignaled: { signalName: name, input },
  }));
  const payloads = pack([Buffer.from(history.encode({ events }), 'latin1')], 'the unread signals');
  if (sizeOf(payloads) > bytesMax) {
    throw new PayloadError(
      `${signals.length} unread signals are too large to pass to the next run; ` +
        'read them before ctx.continueAsNew',
    );
  }
  return payloads[0];
}
