// A run, as its worker sees it. It takes events and the outcomes of steps, and gives commands.
// It does no I/O.

import { Edition1 } from '../edition-1/rules.js';
import { tracerOf } from '../tracing.js';
import { Fault } from '../wire/failures.js';
import type { Command, HistoryEvent } from '../wire/messages.js';
import type { AnyWorkflow } from '../workflow.js';
import type { Step } from './calls/step.js';
import { deliveryTimes } from './clock.js';
import type { Commands } from './commands.js';
import { createContext } from './context.js';
import { Edition2 } from './edition-2.js';
import { complete, endStranded, fail, warnAboutLeftovers } from './ending.js';
import { Events } from './events.js';
import { type Marker, markerCommand, markerKey } from './marker.js';
import { type Start, continueCommand, inheritedSignals } from './next-run.js';
import { isCommit, recordedEdition } from './flags.js';
import type { Rules } from './rules.js';
import { type Observer, Run } from './run.js';
import { type RunFacts, inScope } from './scope.js';
import type { Timers } from './timers.js';
import { quoted } from './warnings.js';

export class Machine {
  readonly run: Run;
  readonly commands: Commands;
  readonly timers: Timers;
  readonly #events: Events;
  #start?: Start;
  #workflow?: AnyWorkflow;
  #close?: Command;

  constructor(
    readonly facts: RunFacts,
    private readonly workflows: ReadonlyMap<string, AnyWorkflow>,
    observer: Observer,
  ) {
    this.run = new Run(facts, observer);
    this.commands = this.run.commands;
    this.timers = this.run.timers;
    this.#events = new Events(this.run);
  }

  /** Why the code cannot go on. */
  get fault(): Error | undefined {
    return this.run.fault;
  }

  set fault(fault: Error | undefined) {
    this.run.fault = fault;
  }

  /** The command that ends the run, once the function and the calls that must finish have ended. */
  get close(): Command | undefined {
    return this.fault ? undefined : this.#close;
  }

  /** For the metadata of each commit. */
  get flags(): number[] {
    return this.run.rules.flags;
  }

  get dueSteps(): Step[] {
    return [...this.run.calls.steps].filter((step) => step.isDue);
  }

  get usesSignals(): boolean {
    return this.run.rules.signals.areUsed;
  }

  get maxParallelSteps(): number {
    return this.#workflow?.maxParallelSteps ?? Infinity;
  }

  /** Whether an event may arrive at any moment. */
  get expectsEvents(): boolean {
    return this.run.calls.open.size > 0;
  }

  get isCancelled(): boolean {
    return this.run.rules.isCancelled;
  }

  /** The run is cancelled, but its function waits for a promise that no rejection reaches. */
  get isStranded(): boolean {
    return this.isCancelled && this.run.awaitsNoCall && !this.fault;
  }

  /** If not, a new machine must take the whole history. */
  canTake(events: readonly HistoryEvent[]): boolean {
    return !this.#start || this.run.rules.canTake(events);
  }

  /** Takes the next events. The first call must have the whole history. */
  async take(events: readonly HistoryEvent[]): Promise<void> {
    const { run } = this;
    const [lastCommit, times] = [events.findLastIndex(isCommit), deliveryTimes(events)];
    try {
      this.#prepare(events);
      for (const [index, event] of events.entries()) {
        if (run.fault) break;
        // A marker is committed together with what the code has made of it.
        run.notes.isReplaying = index < lastCommit || event.markerRecorded !== undefined;
        if (isNews(event)) run.clock.advanceTo(times[index]);
        if (event.workflowExecutionStarted) await this.#begin(event.workflowExecutionStarted);
        else this.#events.apply(event);
        if (run.isAwake) await run.takeTurns();
      }
    } catch (error) {
      run.fault ??= error as Error;
    }
    run.notes.isReplaying = false;
    this.#updateClose();
  }

  /** Takes a marker that the history lacks. Returns false if the next commit has no room for it. */
  async record(step: Step, marker: Marker): Promise<boolean> {
    if (marker.retryIn !== undefined) marker.retryTimer = this.timers.shared(marker.retryIn);
    const command = markerCommand(marker);
    if (!this.commands.hasRoomFor(command)) return false;
    this.commands.add(markerKey(marker), command);
    if (!this.fault) step.apply(marker);
    if (this.run.isAwake) await this.run.takeTurns();
    this.#updateClose();
    return true;
  }

  endStranded(): void {
    endStranded(this.run);
    this.#updateClose();
  }

  /** Adds the warnings that go with the close. */
  prepareClose(): void {
    warnAboutLeftovers(this.run);
  }

  /**
   * Reads what a replay must know in advance. Even a run whose notes are damaged gets its rules.
   */
  #prepare(events: readonly HistoryEvent[]): void {
    try {
      this.run.notes.read(events);
    } finally {
      if (!this.#start) this.run.rules = this.#chooseRules(events);
    }
  }

  /** The option of the workflow counts only until the run's first commit. */
  #chooseRules(history: readonly HistoryEvent[]): Rules {
    const start = (this.#start = history[0]?.workflowExecutionStarted ?? {});
    const workflow = (this.#workflow = this.workflows.get(start.workflowType?.name ?? ''));
    return (recordedEdition(history) ?? workflow?.edition) === 2
      ? new Edition2(this.run, start.originalExecutionRunId ?? this.facts.runId)
      : new Edition1(this.run, history, workflow?.cancellation === 'strict');
  }

  /** It is async because the end of a turn can only be awaited from a microtask. */
  async #begin(start: Start): Promise<void> {
    const [run, workflow] = [this.run, this.#workflow];
    if (!workflow) {
      const [name, others] = [start.workflowType?.name ?? '', quoted(this.workflows.keys())];
      throw new Fault('UnknownWorkflow', `the worker has no workflow "${name}"; it has ${others}`);
    }
    const args = run.unpack(start.input, `the input of workflow "${workflow.name}"`);
    for (const signal of inheritedSignals(start)) run.rules.signals.arrive(signal);
    run.traced = tracerOf(start.header);
    run.isAwake = true;
    void run.traced(() => inScope({ run, kind: 'workflow' }, () => execute(run, workflow, args)));
  }

  #updateClose(): void {
    try {
      this.#close = this.run.mayClose ? (this.run.outcome ?? this.#continueCommand()) : undefined;
    } catch (error) {
      this.fault = error as Error;
    }
  }

  #continueCommand(): Command {
    const { calls, rules } = this.run;
    const input = calls.continuation?.input ?? [];
    return continueCommand(this.facts, this.#start ?? {}, input, rules.signals.unread);
  }
}

/**
 * Whether a task brings the event to the code. The others only confirm the commands of a commit.
 */
function isNews(event: HistoryEvent): boolean {
  return !(
    event.workflowTaskCompleted ??
    event.markerRecorded ??
    event.timerStarted ??
    event.timerCanceled ??
    event.activityTaskScheduled ??
    event.activityTaskCancelRequested ??
    event.startChildWorkflowExecutionInitiated ??
    event.requestCancelExternalWorkflowExecutionInitiated
  );
}

async function execute(run: Run, workflow: AnyWorkflow, args: unknown[]): Promise<void> {
  try {
    const value = await workflow.run(createContext(run) as never, ...(args as never));
    complete(run, workflow.name, value);
  } catch (error) {
    fail(run, error, 'function');
  }
}
