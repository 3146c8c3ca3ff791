// Asks a worker for the state of a run, and explains why no answer comes.

import { QueryError, ServerError, WorkflowStuckError } from '../errors.js';
import type { Connection } from '../transport/connection.js';
import type { Query } from '../wire/messages.js';
import { pack, unpack } from '../wire/payloads.js';
import { isFailing, whyStuck } from './status.js';

/**
 * On Temporal's server, a worker that runs a step gets a query with its next task, and a task may
 * take 2 minutes.
 */
const WAIT_FOR_BUSY_RUN = 180_000;
/** The server keeps one query for a run's next task. The other callers ask again this soon. */
const PAUSE = 200;
const NO_ANSWER = ['DEADLINE_EXCEEDED', 'FAILED_PRECONDITION', 'RESOURCE_EXHAUSTED'];
/** During a rolling deployment, another worker may have the code that this one lacks. */
const OTHER_CODE = /the worker has no workflow|code has changed|the history has (a|the) marker/;
const TRIES_FOR_OTHER_CODE = 48;

type Execution = { workflowId: string; runId?: string };

export async function query(
  connection: Connection,
  execution: Execution,
  name: string,
  args: readonly unknown[],
): Promise<unknown> {
  const question = { queryType: name, queryArgs: pack(args, `the input of query "${name}"`) };
  const deadline = Date.now() + WAIT_FOR_BUSY_RUN;
  for (let tries = 1; ; tries++) {
    try {
      return await ask(connection, execution, question);
    } catch (error) {
      if (!(error instanceof ServerError)) throw error;
      if (OTHER_CODE.test(error.message) && tries < TRIES_FOR_OTHER_CODE) continue;
      if (error.code === 'INVALID_ARGUMENT') {
        throw new QueryError(execution.workflowId, name, error.message);
      }
      if (!NO_ANSWER.includes(error.code)) throw error;
      const reason = await whyUnanswered(connection, execution, error);
      if (reason || Date.now() > deadline) {
        throw new QueryError(execution.workflowId, name, reason ?? error.message);
      }
      await connection.pause(PAUSE);
    }
  }
}

async function ask(
  connection: Connection,
  execution: Execution,
  question: Required<Query>,
): Promise<unknown> {
  const { queryResult, queryRejected } = await connection.call(
    'QueryWorkflow',
    { execution, query: question },
    { awaitsResult: true, pauseMax: PAUSE },
  );
  if (queryRejected) {
    throw new QueryError(execution.workflowId, question.queryType, 'the run is paused');
  }
  return unpack(queryResult, `the answer to query "${question.queryType}"`)[0];
}

/** Returns nothing if workers are busy with the run, so that an answer may still come. */
async function whyUnanswered(
  connection: Connection,
  execution: Execution,
  refusal: ServerError,
): Promise<string | undefined> {
  const run = await connection.call('DescribeWorkflowExecution', { execution });
  const cause = await whyStuck(connection, run);
  if (cause) throw new WorkflowStuckError(execution.workflowId, cause);
  // Another query has gone with the last task, and this one may go with the next.
  if (refusal.code === 'RESOURCE_EXHAUSTED' && !run.pendingWorkflowTask) return undefined;
  const wasFailing = isFailing(run) || refusal.message.includes('in failed state');
  if (wasFailing || run.pendingWorkflowTask?.startedTime) return undefined;
  const queue = run.executionConfig?.taskQueue?.name;
  return `no worker of the task queue "${queue}" has answered: ${refusal.message}`;
}
