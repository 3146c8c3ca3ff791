// Runs one attempt of an activity.

import { outcomeOf } from './attempts.js';
import { ClosedError } from './errors.js';
import { isLostTask } from './lease.js';
import { quoted } from './machine.js';
import type { ActivityTask } from './messages.js';
import { DELAY_MAX } from './options.js';
import { unpack } from './payloads.js';
import type { Host } from './worker.js';

export type Activity = (...args: never) => unknown;

/** Never rejects. Heartbeats go out by themselves for as long as the function runs. */
export async function runActivity({ connection, bytesMax }: Host, activities: ReadonlyMap<string, Activity>, task: ActivityTask): Promise<void> {
  const { taskToken, heartbeatTimeout } = task;
  const name = task.activityType?.name ?? '';
  const report = (error: Error): void => {
    if (!isLostTask(error) && !(error instanceof ClosedError)) connection.report(new Error(`the server has not taken a report of activity "${name}": ${error.message}`));
  };
  const run = (): unknown => {
    const activity = activities.get(name);
    if (!activity) throw new Error(`the worker has no activity "${name}"; it has ${quoted(activities.keys())}`);
    return activity(...(unpack(task.input, `the input of activity "${name}"`) as never));
  };
  const beat = (): void => void connection.call('RecordActivityTaskHeartbeat', { taskToken }, { patience: 0 }).catch(report);
  const heartbeats = heartbeatTimeout ? setInterval(beat, Math.min(heartbeatTimeout / 3, DELAY_MAX)).unref() : undefined;
  const { result, failure } = await outcomeOf(run, `activity "${name}"`, bytesMax);
  clearInterval(heartbeats);
  await connection.call(result ? 'RespondActivityTaskCompleted' : 'RespondActivityTaskFailed', { taskToken, result, failure }, { patience: Infinity }).catch(report);
}
