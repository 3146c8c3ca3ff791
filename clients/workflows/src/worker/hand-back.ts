// The server can take a task from a worker that is alive and running the run's steps: it restarts,
// it refuses a command, or too many events wait behind the task. If the next task reaches another
// worker, that one hands the run back, so that the steps do not run twice.

import { randomBytes } from 'node:crypto';
import { HANDS_BACK } from '../run/flags.js';
import { WAKE_SIGNAL } from '../run/signals.js';
import { SDK_NAME } from '../wire/failures.js';
import type { TaskQueue } from '../wire/messages.js';
import { type Tail, isCrash } from './tail.js';

/** Ends the identity of a commit that leaves the run sticky, although no step of it is running. */
export const CACHES = ' (caches)';

/** For this long after an outage, a task may be one that the server has lost in a restart. */
const RESTART_TIME = 10_000;
const STICKY = 2;
const Cause = { forceCloseCommand: 17, resetWorkflow: 20 };
const QUEUE_IN_IDENTITY = /#([0-9a-f]{12})$/;

export function newStickyQueue(normalName: string): TaskQueue {
  return { name: randomBytes(6).toString('hex'), kind: STICKY, normalName };
}

/** Before a worker's first commit for a run, only its identity can name its sticky queue. */
export function identityWithQueue(identity: string, { name }: TaskQueue): string {
  return `${identity}#${name}`;
}

/** The sticky queue of another worker that may be running the steps that are due. */
export function formerHolder(
  tail: Tail,
  own: TaskQueue,
  unavailableAt: number,
): TaskQueue | undefined {
  const scheduled = tail.events.find((event) => event.workflowTaskScheduled);
  const started = tail.events.find((event) => event.workflowTaskStarted);
  const queue = scheduled?.workflowTaskScheduled?.taskQueue;
  const starter = tail.ends.length > 0 ? started?.workflowTaskStarted?.identity : undefined;
  const sticky = queue?.kind === own.kind ? queue?.name : undefined;
  // After a commit that keeps the run, any other starter was only about to hand it back.
  const isKept = !tail.committer.endsWith(CACHES) && !wasHandedBack(tail, unavailableAt);
  const name =
    (isKept ? sticky : undefined) ?? QUEUE_IN_IDENTITY.exec(starter ?? '')?.[1] ?? sticky;
  if (!name || name === own.name) return undefined;
  const mayHold = mayHaveHolder(tail, unavailableAt) || hasOutlivedTimeout(tail, starter);
  return mayHold ? { ...own, name } : undefined;
}

/** A crash of the server leaves no event of the task, and a planned stop fails it. */
export function mayFollowRestart({ ends }: Tail): boolean {
  return ends.every((end) => end.workflowTaskFailed?.cause === Cause.forceCloseCommand);
}

/** A task also times out if the answer that had it was lost. Its worker sends a wake signal. */
function hasOutlivedTimeout({ events, ends }: Tail, starter?: string): boolean {
  if (ends.length !== 1 || !isCrash(ends[0])) return false;
  return events.some(
    ({ workflowExecutionSignaled: signal }) =>
      signal?.signalName === WAKE_SIGNAL && signal.identity === starter,
  );
}

/** An outage since then may have kept the task from its worker. */
function wasHandedBack({ commit, committer }: Tail, unavailableAt: number): boolean {
  // The server's clock may be behind, so only a recent outage counts.
  const isLater =
    unavailableAt >= (commit?.eventTime ?? 0) && Date.now() - unavailableAt < RESTART_TIME;
  return committer.endsWith(HANDS_BACK) && !isLater;
}

/** A run is handed back only once, unless the server has taken it from its worker again. */
function mayHaveHolder(tail: Tail, unavailableAt: number): boolean {
  const { committer, ends } = tail;
  const isFirstTime = !wasHandedBack(tail, unavailableAt);
  const mayHaveRestarted = Date.now() - unavailableAt < RESTART_TIME;
  // A restart leaves no trace of the task that has woken a cached run.
  const isAtRest = committer.endsWith(CACHES) && !mayHaveRestarted;
  if (ends.length === 0) return isFirstTime && !isAtRest;
  return ends.every(({ workflowTaskFailed: failed }) => {
    if (!failed || failed.cause === Cause.resetWorkflow) return false;
    if (failed.cause === Cause.forceCloseCommand) return true;
    return isFirstTime && failed.failure?.source !== SDK_NAME;
  });
}
