// `ctx.child` and `ctx.startChild`.

import { AlreadyStartedError, ChildError } from '../../errors.js';
import { toError } from '../../wire/failures.js';
import { CommandType, type Header, type HistoryEvent, type Payload } from '../../wire/messages.js';
import type { ScopedRun } from '../scope.js';
import { Call, type Caller } from './call.js';

const ParentClosePolicy = { abandon: 2, requestCancel: 3 };
export const ALREADY_EXISTS = 1;

export interface ChildStart {
  readonly id?: string;
  readonly input: Payload[];
  readonly header?: Header;
  readonly taskQueue: string;
  readonly taskTimeout?: number;
  /** The call ends when the child has started, and the child outlives its parent. */
  readonly isDetached: boolean;
}

export class Child extends Call {
  readonly isWork = true;
  readonly key = `child ${this.number}`;
  /** A replay takes it from the history, since a reset changes the parent's run id. */
  workflowId: string;
  #hasStarted = false;

  constructor(
    run: Caller & ScopedRun,
    readonly name: string,
    private readonly start: ChildStart,
  ) {
    super(run, `child "${name}"`);
    this.workflowId = start.id ?? `${name}-${run.facts.runId}-${this.number}`;
  }

  static cancelKey(number: number): string {
    return `cancel child ${number}`;
  }

  begin(): void {
    const { input, header, taskQueue, taskTimeout, isDetached } = this.start;
    this.run.commands.add(this.key, {
      commandType: CommandType.startChildWorkflowExecution,
      startChildWorkflowExecution: {
        workflowId: this.workflowId,
        workflowType: { name: this.name },
        taskQueue: { name: taskQueue },
        input,
        header,
        workflowTaskTimeout: taskTimeout,
        parentClosePolicy: isDetached ? ParentClosePolicy.abandon : ParentClosePolicy.requestCancel,
        control: String(this.number),
      },
    });
  }

  /** A child may clean up, or succeed all the same. So the call waits for its end. */
  override cancel(): void {
    if (this.run.commands.withdraw(this.key)) return super.cancel();
    this.isCancelled = true;
    if (this.#hasStarted) this.#requestCancel();
  }

  started(runId = ''): void {
    this.#hasStarted = true;
    if (this.start.isDetached) this.resolve({ workflowId: this.workflowId, runId });
    else if (this.isCancelled) this.#requestCancel();
  }

  /** Takes the event by which the child has closed, or has failed to start. */
  end(event: HistoryEvent): void {
    this.run.commands.withdraw(Child.cancelKey(this.number));
    this.run.commands.ended(this.key);
    if (this.start.isDetached && this.#hasStarted) return;
    const completed = event.childWorkflowExecutionCompleted;
    if (completed) this.resolveStored(completed.result);
    else if (this.isCancelled && event.childWorkflowExecutionCanceled) super.cancel();
    else this.reject(errorIn(event, this.workflowId));
  }

  /** It names no run, so it also reaches a child that has continued as new. */
  #requestCancel(): void {
    this.run.commands.add(Child.cancelKey(this.number), {
      commandType: CommandType.requestCancelExternalWorkflowExecution,
      requestCancelExternalWorkflowExecution: {
        workflowId: this.workflowId,
        control: String(this.number),
        childWorkflowOnly: true,
      },
    });
  }
}

function errorIn(event: HistoryEvent, workflowId: string): Error {
  if (event.startChildWorkflowExecutionFailed?.cause === ALREADY_EXISTS) {
    const message = `child workflow "${workflowId}" cannot start, because an open run has its id`;
    return Object.assign(new AlreadyStartedError(workflowId), { message });
  }
  if (event.childWorkflowExecutionCanceled) return new ChildError(workflowId, 'cancelled');
  if (event.childWorkflowExecutionTerminated) return new ChildError(workflowId, 'terminated');
  if (event.childWorkflowExecutionTimedOut) return new ChildError(workflowId, 'timed out');
  const failure = event.childWorkflowExecutionFailed?.failure ?? { message: 'it could not start' };
  return new ChildError(workflowId, 'failed', toError(failure));
}
