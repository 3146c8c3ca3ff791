// Applies the events of a history to a run's calls, and notices if the code has made other ones.

import type { HistoryEvent } from '../wire/messages.js';
import { Activity } from './calls/activity.js';
import { Child } from './calls/child.js';
import { Step } from './calls/step.js';
import { readMarker } from './marker.js';
import { isNote } from './notes.js';
import { checkFlags } from './flags.js';
import type { Run } from './run.js';

export class Events {
  /** The pending ones, by the ids of the events that have begun them. */
  readonly #activities = new Map<number | undefined, Activity>();
  readonly #children = new Map<number | undefined, Child>();

  constructor(private readonly run: Run) {}

  apply(event: HistoryEvent): void {
    if (event.workflowTaskCompleted) return checkFlags(event);
    if (event.workflowTaskStarted?.suggestContinueAsNew) this.#suggestContinuation();
    this.#applyToStep(event);
    this.#applyToTimer(event);
    this.#applyToActivity(event);
    this.#applyToChild(event);
    this.#applyMessage(event);
  }

  /** A condition may be waiting for this. */
  #suggestContinuation(): void {
    if (this.run.isHistoryLong) return;
    this.run.isHistoryLong = true;
    this.run.isAwake = true;
  }

  #applyMessage(event: HistoryEvent): void {
    const { run } = this;
    if (event.workflowExecutionSignaled) {
      const { signalName = '', input = [] } = event.workflowExecutionSignaled;
      run.rules.signals.arrive({ name: signalName, input });
      run.isAwake = true;
    } else if (event.workflowExecutionCancelRequested && !run.rules.isCancelled) {
      run.rules.cancel([...run.calls.open.values()].filter((call) => !call.stop));
      run.isAwake = true;
    }
  }

  #applyToStep(event: HistoryEvent): void {
    if (!event.markerRecorded || isNote(event) || this.run.commands.confirmStep()) return;
    const marker = readMarker(event.markerRecorded);
    const step = this.run.calls.open.get(marker.number);
    const isSame = step instanceof Step && step.name === marker.name;
    if (!isSame || !step.isDue || step.attempt !== marker.attempt) {
      throw this.run.calls.mismatch(marker.number, `step "${marker.name}"`);
    }
    step.apply(marker);
  }

  #applyToTimer({ timerStarted, timerFired, timerCanceled, eventTime = 0 }: HistoryEvent): void {
    const { timers, calls } = this.run;
    if (timerFired) timers.ended(timerFired.timerId ?? '', 'fired');
    if (timerCanceled) timers.ended(timerCanceled.timerId ?? '', 'cancelled');
    if (!timerStarted) return;
    const { timerId = '', startToFireTimeout = 0 } = timerStarted;
    if (!timers.started(timerId, eventTime + startToFireTimeout)) {
      throw calls.mismatch(parseInt(timerId), labelOfTimer(timerId));
    }
  }

  #applyToActivity(event: HistoryEvent): void {
    if (event.activityTaskScheduled) {
      const { activityId, activityType } = event.activityTaskScheduled;
      const activity = this.#confirm(Activity, activityId, `activity "${activityType?.name}"`);
      activity.scheduledEventId = event.eventId;
      this.#activities.set(event.eventId, activity);
    } else if (event.activityTaskCancelRequested) {
      const activity = this.#activities.get(event.activityTaskCancelRequested.scheduledEventId);
      if (activity) this.run.commands.confirm(activity.cancelKey);
    }
    const cancelled = event.activityTaskCanceled;
    const end =
      event.activityTaskCompleted ??
      event.activityTaskFailed ??
      event.activityTaskTimedOut ??
      (cancelled && { ...cancelled, failure: { message: 'it was cancelled' } });
    if (!end) return;
    this.#activities.get(end.scheduledEventId)?.end(end);
    this.#activities.delete(end.scheduledEventId);
  }

  #applyToChild(event: HistoryEvent): void {
    if (event.startChildWorkflowExecutionInitiated) {
      const { control, workflowType, workflowId = '' } = event.startChildWorkflowExecutionInitiated;
      const child = this.#confirm(Child, control, `child "${workflowType?.name}"`);
      child.workflowId = workflowId;
      this.#children.set(event.eventId, child);
    } else if (event.childWorkflowExecutionStarted) {
      const { initiatedEventId, workflowExecution } = event.childWorkflowExecutionStarted;
      this.#children.get(initiatedEventId)?.started(workflowExecution?.runId);
    } else if (event.requestCancelExternalWorkflowExecutionInitiated) {
      const { control } = event.requestCancelExternalWorkflowExecutionInitiated;
      this.run.commands.confirm(Child.cancelKey(Number(control)));
    }
    const end =
      event.childWorkflowExecutionCompleted ??
      event.childWorkflowExecutionFailed ??
      event.childWorkflowExecutionCanceled ??
      event.childWorkflowExecutionTimedOut ??
      event.childWorkflowExecutionTerminated ??
      event.startChildWorkflowExecutionFailed;
    if (!end) return;
    this.#children.get(end.initiatedEventId)?.end(event);
    this.#children.delete(end.initiatedEventId);
  }

  /** Returns the call whose command has caused an event. */
  #confirm<T extends Activity | Child>(
    kind: new (...args: never[]) => T,
    number: string | undefined,
    label: string,
  ): T {
    const { calls, commands } = this.run;
    const call = calls.open.get(Number(number));
    if (call instanceof kind && call.label === label && commands.confirm(call.key)) return call;
    throw calls.mismatch(Number(number), label);
  }
}

function labelOfTimer(timerId: string): string {
  const signal = /^\d+-signal-(.*)/s.exec(timerId)?.[1];
  if (signal !== undefined) return `signal "${signal}" with a timeout`;
  return /^\d+-until$/.test(timerId) ? 'a condition with a timeout' : 'a sleep';
}
