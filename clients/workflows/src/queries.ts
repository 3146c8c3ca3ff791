// Workflows of this SDK have no queries of their own. They answer the one by which `steadfast why` learns what a run waits for.

import { SDK_NAME } from './failures.js';
import type { Machine } from './machine.js';
import type { Query, QueryResult } from './messages.js';
import { jsonPayload } from './payloads.js';

const METADATA = '__temporal_workflow_metadata';
const ResultType = { answered: 1, failed: 2 };

export function answer({ queryType }: Query, { fault, awaitedSignals }: Machine): QueryResult {
  if (queryType !== METADATA) return { resultType: ResultType.failed, errorMessage: `a workflow of ${SDK_NAME} answers no query "${queryType}"` };
  if (fault) return { resultType: ResultType.failed, errorMessage: fault.message };
  return { resultType: ResultType.answered, answer: [jsonPayload({ definition: { signalDefinitions: awaitedSignals.map((name) => ({ name })) } })] };
}
