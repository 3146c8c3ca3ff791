// A run, as its worker sees it. It takes events and the outcomes of steps, and gives commands.
// It does no I/O.

import { Fault } from '../wire/failures.js';
import type { Command, HistoryEvent } from '../wire/messages.js';
import { unpack } from '../wire/payloads.js';
import type { Workflow } from '../workflow.js';
import type { Step } from './calls/step.js';
import type { Commands } from './commands.js';
import { createContext } from './context.js';
import { complete, endStranded, fail, warnAboutLeftovers } from './ending.js';
import { Events } from './events.js';
import { type Marker, markerCommand, markerKey } from './marker.js';
import { type Start, continueCommand, inheritedSignals } from './next-run.js';
import { watchRaces } from './races.js';
import { RULES_FLAG, isCommit } from './rules.js';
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
  #close?: Command;

  constructor(
    readonly facts: RunFacts,
    private readonly workflows: ReadonlyMap<string, Workflow>,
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
    return this.run.hasLegacyRules ? [] : [RULES_FLAG];
  }

  get dueSteps(): Step[] {
    return [...this.run.calls.steps].filter((step) => step.isDue);
  }

  /** Whether an event may arrive at any moment. */
  get expectsEvents(): boolean {
    return this.run.signals.areUsed || this.run.calls.open.size > 0;
  }

  get isCancelled(): boolean {
    return this.run.cancellation.isRequested;
  }

  /** The run is cancelled, but its function waits for a promise that no rejection reaches. */
  get isStranded(): boolean {
    return this.isCancelled && this.run.awaitsNoCall && !this.fault;
  }

  /**
   * If not, a new machine must take the whole history. Recognising clean-up needs the stacks of the
   * earlier calls, which are too costly to take in a run that is not cancelled.
   */
  canTake(events: readonly HistoryEvent[]): boolean {
    if (!this.#start || this.run.hasLegacyRules) return true;
    return !events.some((event) => event.workflowExecutionCancelRequested);
  }

  /** Takes the next events. The first call must have the whole history. */
  async take(events: readonly HistoryEvent[]): Promise<void> {
    const { run } = this;
    const lastCommit = events.findLastIndex(isCommit);
    try {
      run.notes.read(events);
      for (const [index, event] of events.entries()) {
        if (run.fault) break;
        // A marker is committed together with what the code has made of it.
        run.notes.isReplaying = index < lastCommit || event.markerRecorded !== undefined;
        if (event.workflowExecutionStarted) {
          await this.#begin(event.workflowExecutionStarted, events);
        } else this.#events.apply(event);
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

  /** It is async because the end of a turn can only be awaited from a microtask. */
  async #begin(start: Start, history: readonly HistoryEvent[]): Promise<void> {
    const { run } = this;
    this.#start = start;
    run.chooseRules(history);
    const workflow = this.#workflow(start.workflowType?.name ?? '');
    const args = unpack(start.input, `the input of workflow "${workflow.name}"`);
    if (run.cleanUp) run.cleanUp.isStrict = workflow.cancellation === 'strict';
    for (const signal of inheritedSignals(start)) run.signals.arrive(signal);
    watchRaces();
    run.isAwake = true;
    void inScope({ run, kind: 'workflow' }, () => execute(run, workflow, args));
  }

  #workflow(name: string): Workflow {
    const workflow = this.workflows.get(name);
    if (workflow) return workflow;
    const others = quoted(this.workflows.keys());
    throw new Fault('UnknownWorkflow', `the worker has no workflow "${name}"; it has ${others}`);
  }

  #updateClose(): void {
    try {
      this.#close = this.run.mayClose ? (this.run.outcome ?? this.#continueCommand()) : undefined;
    } catch (error) {
      this.fault = error as Error;
    }
  }

  #continueCommand(): Command {
    const { calls, signals } = this.run;
    const input = calls.continuation?.input ?? [];
    return continueCommand(this.facts, this.#start ?? {}, input, signals.unread);
  }
}

async function execute(run: Run, workflow: Workflow, args: unknown[]): Promise<void> {
  try {
    const value = await workflow.run(createContext(run), ...(args as never));
    complete(run, workflow.name, value);
  } catch (error) {
    fail(run, error, 'function');
  }
}
