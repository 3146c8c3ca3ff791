// Answers the queries of `ctx.query`, and those by which the CLIs and the web UI learn what a run
// waits for.

import { toFailure } from '../wire/failures.js';
import type { Payload, Query, QueryResult } from '../wire/messages.js';
import type { Call } from './calls/call.js';
import type { Machine } from './machine.js';
import type { Run } from './run.js';
import { inScope } from './scope.js';
import { countByName } from './signals.js';
import { quoted } from './warnings.js';

const METADATA = '__temporal_workflow_metadata';
const STACK_TRACE = '__stack_trace';
export const ResultType = { answered: 1, failed: 2 };

export function answer({ queryType = '', queryArgs }: Query, { run }: Machine): QueryResult {
  try {
    if (run.fault) throw run.fault;
    const value = ask(run, queryType, queryArgs);
    const answer = run.pack([value], `the answer to query "${queryType}"`);
    return { resultType: ResultType.answered, answer };
  } catch (error) {
    return failedQuery(error);
  }
}

export function failedQuery(error: unknown): QueryResult {
  return { resultType: ResultType.failed, errorMessage: toFailure(error).message };
}

function ask(run: Run, name: string, input?: Payload[]): unknown {
  if (name === METADATA) return metadata(run);
  if (name === STACK_TRACE) {
    return Array.from(run.calls.open.values(), (call) => describe(run, call)).join('\n');
  }
  const handler = run.queries.get(name);
  if (!handler) {
    throw new Error(`the workflow has no query "${name}"; it has ${quoted(run.queries.keys())}`);
  }
  const args = run.unpack(input, `the input of query "${name}"`) as never;
  const value = inScope({ run, kind: 'workflow' }, () => run.read(() => handler(...args)));
  if (!(value instanceof Promise)) return value;
  value.catch(() => {});
  throw new TypeError(`query "${name}" is async, but must return its answer at once`);
}

function describe({ rules }: Run, call: Call): string {
  const remark = rules.hasLost(call) ? ', which has lost a race' : '';
  return `call ${call.number}: ${call.label}${remark}`;
}

function metadata({ rules, queries }: Run): object {
  const { awaited, unread } = rules.signals;
  return {
    definition: {
      signalDefinitions: awaited.map((name) => ({ name })),
      queryDefinitions: Array.from(queries.keys(), (name) => ({ name })),
    },
    currentDetails: unread.length > 0 ? `Unread signals: ${countByName(unread)}` : undefined,
  };
}
