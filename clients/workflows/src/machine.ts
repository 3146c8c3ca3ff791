// A run of a workflow's function. It takes events and the outcomes of steps, and gives commands. It does no I/O.
//
// The code gets one outcome at a time, and runs until it waits again. The history has the outcomes in the same order, so a replay
// makes the same calls in the same order, also from parallel branches.

import { Activity, type Call, SignalWait, Step, cancelKey } from './calls.js';
import { Commands } from './commands.js';
import { type RunFacts, createContext } from './context.js';
import { CancelledError, NonRetryableError, PayloadError } from './errors.js';
import { Fault, UNREADABLE, toFailure } from './failures.js';
import { type Marker, markerCommand, readMarker } from './marker.js';
import { type Command, CommandType, type HistoryEvent, type Payload } from './messages.js';
import { pack, unpack } from './payloads.js';
import { errorsOfCalls } from './rejections.js';
import { Timers } from './timers.js';
import type { Workflow } from './workflow.js';

const FOREIGN_AWAIT = 'the workflow awaits something other than a call of ctx; put I/O and timeouts into ctx.step';

export class Machine {
  readonly commands = new Commands();
  readonly timers = new Timers(this.commands);
  /** Why the code cannot go on. */
  fault?: Error;
  readonly #calls: Call[] = [];
  readonly #open = new Set<Call>();
  readonly #stepNames = new Set<string>();
  readonly #signals = new Map<string, Payload[][]>();
  /** By the ids of the events that have scheduled them. */
  readonly #activities = new Map<number | undefined, Activity>();
  #close?: Command;
  /** So many calls were made before the function ran for the last time. Later ones have had no chance to begin. */
  #earlierCalls = 0;
  /** The code has something new to see, or is running now. */
  #isAwake = false;
  /** The run is cancelled, and no call has told the code so. */
  #owesCancellation = false;

  constructor(readonly facts: RunFacts, private readonly workflows: ReadonlyMap<string, Workflow>) {}

  get dueSteps(): Step[] {
    return [...this.#open].filter((call): call is Step => call instanceof Step && call.isDue);
  }

  get awaitedSignals(): string[] {
    return [...new Set([...this.#open].filter((call) => call instanceof SignalWait).map((call) => call.name))];
  }

  /** The command that ends the run, once the function has ended, and so have the work that it did not await and all cancelled steps. */
  get close(): Command | undefined {
    const isLate = (call: Call): boolean => call.number > this.#earlierCalls && this.#close?.completeWorkflowExecution !== undefined;
    const isOwed = (call: Call): boolean =>
      (call instanceof Step && call.isCancelled) || ((call instanceof Step || call instanceof Activity) && (!call.promise.use.isAwaited || isLate(call)));
    return this.#close && !this.fault && ![...this.#open].some(isOwed) ? this.#close : undefined;
  }

  /** Whether an event may arrive at any moment. */
  get expectsEvents(): boolean {
    return this.#signals.size > 0 || this.#open.size > 0;
  }

  /** Takes the next events of the history. */
  async take(events: readonly HistoryEvent[]): Promise<void> {
    for (const event of events) {
      if (this.fault) return;
      try {
        if (event.workflowExecutionCancelRequested) await this.#cancel();
        else this.#apply(event);
      } catch (error) {
        this.fault ??= error as Error;
      }
      if (this.#isAwake) await this.#runCode();
    }
  }

  /** Takes a marker that the history does not have yet. Returns false if the next commit has no room for it. */
  async record(step: Step, marker: Marker): Promise<boolean> {
    const command = markerCommand(marker);
    if (!this.commands.hasRoomFor(command)) return false;
    this.commands.add(markerKey(marker), command);
    if (!this.fault) step.apply(marker);
    if (this.#isAwake) await this.#runCode();
    return true;
  }

  /** The code only waits for promises, so it has come to rest when the microtasks have run. No timer and no I/O comes in between. */
  async #runCode(): Promise<void> {
    await new Promise((resolve) => process.nextTick(resolve));
    this.#isAwake = false;
    if (!this.#close) this.#earlierCalls = this.#calls.length;
    if (!this.#close && this.#open.size === 0) this.fault ??= new Fault('ForeignAwait', FOREIGN_AWAIT);
  }

  #apply(event: HistoryEvent): void {
    const activityEnd = event.activityTaskCompleted ?? event.activityTaskFailed ?? event.activityTaskTimedOut;
    if (event.workflowExecutionStarted) this.#start(event.workflowExecutionStarted);
    else if (event.markerRecorded) this.#replayMarker(readMarker(event.markerRecorded));
    else if (event.timerStarted) this.#replayTimer(event.timerStarted, event.eventTime);
    else if (event.timerFired) this.timers.ended(event.timerFired.timerId ?? '', 'fired');
    else if (event.timerCanceled) this.timers.ended(event.timerCanceled.timerId ?? '', 'cancelled');
    else if (event.activityTaskScheduled) this.#replayActivity(event.activityTaskScheduled, event.eventId);
    else if (activityEnd) this.#activities.get(activityEnd.scheduledEventId)?.end(activityEnd);
    else if (event.activityTaskCancelRequested) this.commands.confirm(cancelKey(event.activityTaskCancelRequested.scheduledEventId));
    else if (event.activityTaskCanceled) this.#activities.get(event.activityTaskCanceled.scheduledEventId)?.end({ failure: { message: 'it was cancelled' } });
    else if (event.workflowExecutionSignaled) this.#signal(event.workflowExecutionSignaled);
  }

  #start({ workflowType, input }: NonNullable<HistoryEvent['workflowExecutionStarted']>): void {
    const name = workflowType?.name ?? '';
    const workflow = this.workflows.get(name);
    if (!workflow) throw new Fault('UnknownWorkflow', `the worker has no workflow "${name}"; it has ${quoted(this.workflows.keys())}`);
    const args = unpack(input, `the input of workflow "${name}"`);
    const run = async (): Promise<void> => {
      const value = await workflow.run(createContext(this), ...(args as never));
      const result = pack([value], `the result of workflow "${name}"`, this.facts.bytesMax);
      this.#end({ commandType: CommandType.completeWorkflowExecution, completeWorkflowExecution: { result } });
    };
    this.#isAwake = true;
    run().catch((error) => this.#fail(error));
  }

  #fail(thrown: unknown): void {
    const failure = toFailure(thrown);
    const error = failure === UNREADABLE ? undefined : thrown;
    if (error instanceof TypeError || error instanceof ReferenceError || error instanceof PayloadError) this.fault ??= error;
    else if (error instanceof CancelledError) this.#end({ commandType: CommandType.cancelWorkflowExecution, cancelWorkflowExecution: {} });
    else this.#end({ commandType: CommandType.failWorkflowExecution, failWorkflowExecution: { failure } });
  }

  #end(close: Command): void {
    if (this.#isAwake) this.#close = close;
    else this.fault ??= new Fault('ForeignAwait', FOREIGN_AWAIT);
  }

  #replayMarker(marker: Marker): void {
    // This machine has recorded it.
    if (this.commands.confirm(markerKey(marker))) return;
    const step = this.#calls[marker.number - 1];
    const isExpected = step instanceof Step && step.name === marker.name && step.isDue && step.attempt === marker.attempt;
    if (!isExpected) throw this.#changed(marker.number, `step "${marker.name}"`);
    step.apply(marker);
  }

  #replayTimer({ timerId = '', startToFireTimeout = 0 }: NonNullable<HistoryEvent['timerStarted']>, startedAt = 0): void {
    if (this.timers.started(timerId, startedAt + startToFireTimeout)) return;
    const signal = /^\d+-signal-(.*)/s.exec(timerId)?.[1];
    throw this.#changed(parseInt(timerId), signal === undefined ? 'a sleep' : `signal "${signal}" with a timeout`);
  }

  #replayActivity({ activityId, activityType }: NonNullable<HistoryEvent['activityTaskScheduled']>, eventId?: number): void {
    const activity = this.#calls[Number(activityId) - 1];
    const isExpected = activity instanceof Activity && activity.name === activityType?.name && this.commands.confirm(activity.key);
    if (!isExpected) throw this.#changed(Number(activityId), `activity "${activityType?.name}"`);
    activity.scheduledEventId = eventId;
    this.#activities.set(eventId, activity);
  }

  #changed(number: number, recorded: string): Fault {
    const waiting = [...this.#open].map((call) => call.label).slice(0, 3);
    const instead = waiting.length > 0 ? `waits for ${waiting.join(' and ')}` : 'ends';
    const call = this.#calls[number - 1];
    const now = call ? `is now ${call.label}` : `the code now ${instead} before it`;
    return new Fault('ChangedCode', `the workflow's code has changed: call ${number} was ${recorded}, and ${now}`);
  }

  #signal({ signalName = '', input = [] }: NonNullable<HistoryEvent['workflowExecutionSignaled']>): void {
    this.arrivedSignals(signalName).push(input);
    [...this.#open].find((call): call is SignalWait => call instanceof SignalWait && call.name === signalName)?.take();
  }

  async #cancel(): Promise<void> {
    const callsBefore = this.#calls.length;
    for (const call of [...this.#open]) call.cancel();
    await this.#runCode();
    // If the code does not react, the calls that were rejected may all be losers of earlier races.
    this.#owesCancellation = this.#calls.length === callsBefore;
  }

  arrivedSignals(name: string): Payload[][] {
    const arrived = this.#signals.get(name) ?? [];
    this.#signals.set(name, arrived);
    return arrived;
  }

  /** Makes a call, if the code may do so now. */
  call<T>(make: () => Call): Promise<T> {
    let call: Call;
    try {
      // A replay would not make this call.
      if (!this.#isAwake) throw new NonRetryableError('ctx was called inside a step, or after an await of something other than ctx');
      call = make();
    } catch (error) {
      errorsOfCalls.add(error as Error);
      throw error;
    }
    if (call instanceof Step) this.#claimName(call.name);
    if (this.#owesCancellation) call.reject(new CancelledError());
    else call.begin();
    return call.promise as Promise<T>;
  }

  #claimName(name: string): void {
    if (this.#stepNames.has(name)) this.fault ??= new Fault('DuplicateStep', `two steps have the name "${name}"; in a loop, add the index or a key to the name`);
    this.#stepNames.add(name);
  }

  /** Returns the call's number. */
  opened(call: Call): number {
    this.#open.add(call);
    return this.#calls.push(call);
  }

  settled(call: Call, error?: unknown): void {
    if (!this.#open.delete(call)) return;
    this.#isAwake = true;
    if (error instanceof CancelledError) this.#owesCancellation = false;
  }
}

function markerKey({ number, attempt, state }: Marker): string {
  return `marker ${number} ${attempt} ${state}`;
}

export function quoted(names: Iterable<string>): string {
  return Array.from(names, (name) => `"${name}"`).join(', ') || 'none';
}
