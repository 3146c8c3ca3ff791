// Reads the runs of a test server from its HTTP API, whose JSON has all fields of a history.

import { once } from 'node:events';
import { type IncomingMessage, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { FAILURES_REPORTED } from '../client/status.js';
import { type History, readHistory } from './history.js';

/** A run with a pending task. */
export interface BusyRun {
  workflowId: string;
  /** The rest of a sentence about it. */
  state: string;
  isStuck?: boolean;
}

interface Description {
  executionConfig: { taskQueue: { name: string } };
  pendingWorkflowTask?: { attempt?: number; startedTime?: string };
  pendingActivities?: { activityType: { name: string } }[];
}

export class Runs {
  constructor(private readonly url: string) {}

  async history(workflowId: string, runId = ''): Promise<History> {
    const path = `/${encodeURIComponent(workflowId)}/history`;
    const events: History['events'] = [];
    let nextPageToken = '';
    do {
      const query = { 'execution.runId': runId, nextPageToken, noPayloadShorthand: '' };
      const page = await this.#get<{ history?: History; nextPageToken?: string }>(path, query);
      events.push(...(page.history?.events ?? []));
      nextPageToken = page.nextPageToken ?? '';
    } while (nextPageToken);
    return { events };
  }

  /** Looks at the newest open runs. */
  async busy(): Promise<BusyRun[]> {
    type List = { executions?: { execution: { workflowId: string } }[] };
    const query = { query: 'ExecutionStatus = "Running"', pageSize: '100' };
    const { executions = [] } = await this.#get<List>('', query);
    const busy: BusyRun[] = [];
    for (const { execution } of executions) {
      const run = await this.#describe(execution.workflowId);
      if (run) busy.push(run);
    }
    return busy;
  }

  async #describe(workflowId: string): Promise<BusyRun | undefined> {
    const description = await this.#get<Description>(`/${encodeURIComponent(workflowId)}`);
    const task = description.pendingWorkflowTask;
    if (!task) {
      const activity = description.pendingActivities?.[0]?.activityType;
      return activity && { workflowId, state: `waits for the activity "${activity.name}"` };
    }
    const fault = (task.attempt ?? 1) >= FAILURES_REPORTED && (await this.#lastFault(workflowId));
    if (fault) return { workflowId, state: `is stuck: ${fault}`, isStuck: true };
    if (task.startedTime) return { workflowId, state: 'runs a step' };
    const queue = description.executionConfig.taskQueue.name;
    return { workflowId, state: `waits for a worker of the task queue "${queue}"` };
  }

  async #lastFault(workflowId: string): Promise<string | undefined> {
    const events = readHistory(await this.history(workflowId));
    const end = events.findLast((event) => event.workflowTaskFailed ?? event.workflowTaskCompleted);
    return end?.workflowTaskFailed?.failure?.message;
  }

  /** This avoids `fetch`, which tests often replace. */
  async #get<T>(path: string, query: Record<string, string> = {}): Promise<T> {
    const workflows = `${this.url}/api/v1/namespaces/default/workflows`;
    const request = get(`${workflows}${path}?${new URLSearchParams(query)}`, { agent: false });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    const body = JSON.parse(await text(response));
    if (response.statusCode !== 200) throw new Error(body.message);
    return body;
  }
}
