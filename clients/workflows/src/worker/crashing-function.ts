// A workflow's function may itself end or block the process, and would do so on every worker.
//
// After tasks that have timed out without any commit, the next replay runs in isolation, and an
// empty commit announces it. If that task times out too, workers leave the function alone until it
// has changed or a pause has passed.

import { createHash } from 'node:crypto';
import { Fault } from '../wire/failures.js';
import type { AnyWorkflow } from '../workflow.js';
import { crashPause } from './crashing-steps.js';
import { type Tail, isCrash } from './tail.js';

const ANNOUNCEMENT = / \(replays (\w+) after (\d+) crashes\)/;

/** Either the suffix that announces an isolated replay, or why the function must not run. */
export interface Verdict {
  suffix?: string;
  fault?: Fault;
}

/** `attempt` is that of the present task. */
export function judge(tail: Tail, attempt: number, workflow: AnyWorkflow, max: number): Verdict {
  const [, triedCode, earlier] = ANNOUNCEMENT.exec(tail.committer) ?? [];
  const crashes = triedCode ? Number(earlier) + 1 : crashesInARow(tail, attempt);
  // The first timeout is more likely the work of a step, or of somebody who has ended the worker.
  if (crashes < Math.max(max - 1, 2)) return {};
  const code = createHash('sha256').update(String(workflow.run)).digest('hex').slice(0, 8);
  const pause = crashPause(crashes, max);
  const elapsed = (tail.events.at(-1)?.eventTime ?? 0) - (tail.commit?.eventTime ?? 0);
  if (code !== triedCode || elapsed >= pause) {
    return { suffix: ` (replays ${code} after ${crashes} crashes)` };
  }
  const message =
    `${crashes} workers have ended or hung while they ran the function of workflow ` +
    `"${workflow.name}"; it runs again when it has changed, or after ${pause / 60_000} minutes`;
  return { fault: new Fault('CrashLoop', message) };
}

/** The server records no end of a task's later attempts. */
function crashesInARow({ ends }: Tail, attempt: number): number {
  if (!isCrash(ends.at(-1))) return 0;
  return ends.filter(isCrash).length + Math.max(attempt - 2, 0);
}
